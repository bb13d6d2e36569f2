from cluster.node.outgoing.permission import demand_network as demand_network
