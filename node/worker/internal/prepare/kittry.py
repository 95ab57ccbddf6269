"""Execute the imports of a kit's main program without running the program.

    kittry.py PATH        the top-level imports of a script
    kittry.py -m MODULE   those of a module, resolved as by python -m
"""

import ast
import importlib.util
import os
import sys


def main() -> None:
    path = sys.argv[1]
    if path == "-m":
        del sys.path[0]
        found = importlib.util.find_spec(sys.argv[2])
        if found is None or found.origin is None:
            raise ModuleNotFoundError(f"No module named {sys.argv[2]!r}")
        path = found.origin
        if os.path.basename(path) == "__init__.py" and os.path.exists(os.path.join(os.path.dirname(path), "__main__.py")):
            path = os.path.join(os.path.dirname(path), "__main__.py")
    else:
        sys.path[0] = os.path.dirname(os.path.abspath(path))
    with open(path, "rb") as f:
        tree = ast.parse(f.read(), path)
    imports: "list[ast.stmt]" = [x for x in tree.body if isinstance(x, (ast.Import, ast.ImportFrom)) and not getattr(x, "level", 0)]
    exec(compile(ast.Module(body=imports, type_ignores=[]), path, "exec"), {"__name__": "kittry"})


try:
    main()
except BaseException as e:  # includes SystemExit, which some packages raise for a missing dependency
    print(f"{type(e).__name__}: {e}".strip(), file=sys.stderr)
    sys.exit(3)
