"""Imports aioproxmox's unmodified source. It requires Python 3.14 only for the deferred evaluation of annotations."""

import __future__

import importlib
import sys
from importlib.machinery import FileFinder, SourceFileLoader
from pathlib import Path

FOLDER = Path(sys.prefix, "clients")  # filled by script/setup


class DeferringLoader(SourceFileLoader):
    def get_code(self, fullname):
        return compile(self.get_data(self.path), self.path, "exec", __future__.annotations.compiler_flag)


def load():
    for folder in map(str, FOLDER.glob("**/")):
        sys.path_importer_cache[folder] = FileFinder(folder, (DeferringLoader, [".py"]))
    sys.path.append(str(FOLDER))
    return importlib.import_module("aioproxmox")
