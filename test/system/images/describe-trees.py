"""Prints a JSON list with a description of each directory tree in the arguments. Node.js cannot read extended attributes."""
import hashlib
import json
import os
import stat
import sys


def text(name):
    return os.fsencode(name).decode('latin1')


def describe(path, status):
    facts = {
        'mode': stat.filemode(status.st_mode),
        'owner': f'{status.st_uid}:{status.st_gid}',
        'mtime': '%d.%09d' % divmod(status.st_mtime_ns, 10**9),
        'device': f'{os.major(status.st_rdev)}:{os.minor(status.st_rdev)}',
    }
    for name in os.listxattr(path, follow_symlinks=False):
        facts[text(name)] = os.getxattr(path, name, follow_symlinks=False).hex()

    if stat.S_ISLNK(status.st_mode):
        facts['target'] = text(os.readlink(path))
    if stat.S_ISREG(status.st_mode):
        with open(path, 'rb') as file:
            facts['content'] = hashlib.sha256(file.read()).hexdigest()
    return facts


def walk(root, path, first_names):
    # overlayfs lists a whiteout in a directory that only one layer has.
    if not os.path.lexists(root + path):
        yield text(path), {'mode': 'whiteout'}
        return

    status = os.lstat(root + path)
    facts = describe(root + path, status)
    if not stat.S_ISDIR(status.st_mode):
        facts['links'] = f'{status.st_nlink}, first {first_names.setdefault((status.st_dev, status.st_ino), text(path))}'
    yield text(path or b'/'), facts

    if stat.S_ISDIR(status.st_mode):
        for name in sorted(os.listdir(root + path)):
            yield from walk(root, path + b'/' + name, first_names)


json.dump([dict(walk(os.fsencode(root), b'', {})) for root in sys.argv[1:]], sys.stdout)
