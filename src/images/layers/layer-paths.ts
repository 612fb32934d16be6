/** Paths inside a layer: relative, without `.` or `..`, and '' for the root. They are latin1, so one character is one byte. Pure. */
import { posix } from 'node:path';
import { TarError } from './tar-format.ts';

const linkDepthMax = 40;
const pathLengthMax = 4_096;

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

export const isWithin = (path: string, dir: string): boolean => path === dir || path.startsWith(`${dir}/`);

/** The form that node:fs takes. */
export function hostPath(root: string, path: string): string | Buffer {
  if (!/[\x80-\xff]/.test(path)) return `${root}/${path}`;
  return Buffer.concat([Buffer.from(`${root}/`), Buffer.from(path, 'latin1')]);
}

/** The path that an entry's name means. As in containerd, `..` is removed before any link is followed. */
export function cleanPath(name: string): string {
  if (name.length > pathLengthMax) throw new TarError('a path is too long');
  if (name.includes('\0')) throw new TarError('a path contains a NUL byte');

  const path = name.slice(name.startsWith('./') ? 2 : 0, name.endsWith('/') ? -1 : undefined);
  return /(^|\/)\.{0,2}(\/|$)/.test(path) ? posix.resolve('/', path).slice(1) : path;
}

/** Follows the symbolic links in all parts of the path, with the layer as the root, as in a chroot. */
export function resolvePath(path: string, linkAt: (path: string) => string | undefined): string {
  const todo = partsOf(path);
  const done: string[] = [];
  let followed = 0;
  for (let part = todo.shift(); part !== undefined; part = todo.shift()) {
    if (part === '..') {
      done.pop();
      continue;
    }

    done.push(part);
    const target = linkAt(done.join('/'));
    if (target === undefined) continue;

    if (++followed > linkDepthMax) throw new TarError(`${path}: too many symbolic links`);
    if (target.startsWith('/')) done.length = 0;
    else done.pop();
    todo.unshift(...partsOf(target));
  }
  return done.join('/');
}

const partsOf = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');
