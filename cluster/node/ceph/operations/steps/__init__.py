"""What each action of a plan does. Every step can be interrupted at any point and repeated."""
