/** Finds and reads the latest commit of a branch. Nothing of it is checked out, so no file of it means anything to git or to this machine. */
import type { Files, Gap } from '../../../machinery/manifests/files.ts';
import { isManifestFile } from '../../../machinery/manifests/reading.ts';
import { NodeError } from '../../errors.ts';
import type { Git } from './program.ts';

export interface Head {
  branch: string;
  hash: string;
}

export interface Commit extends Head {
  subject: string;
  files: Files;
}

const branches = 'refs/heads/';
/** Larger files are not read, nor those that exceed the total. The source reports them if they may hold its manifests. */
const fileBytesMax = 16 << 20;
const allBytesMax = 32 << 20;
/** Files up to this size are read first, so that a few large ones cannot crowd them out. */
const smallBytesMax = 1 << 20;
const lfsPointer = Buffer.from('version https://git-lfs.github.com/spec/');
const subjectMax = 72;

/** `branch`: left out for the repository's own. */
export async function latestHead(git: Git, url: string, branch: string | undefined, signal: AbortSignal): Promise<Head> {
  const asked = branch === undefined ? ['--symref', url, 'HEAD'] : [url, `${branches}${branch}`];
  const lines = (await git.run(['ls-remote', ...asked], signal)).toString().split('\n');
  const link = lines.map((line) => /^ref: refs\/heads\/(\S+)\tHEAD$/.exec(line)?.[1]).find(Boolean);
  const hash = lines.map((line) => /^([0-9a-f]{40,64})\t/.exec(line)?.[1]).find(Boolean);
  if (!hash) throw new NodeError('GitFailed', branch === undefined ? 'the repository is empty' : `branch ${branch} not found`);
  return { branch: branch ?? link ?? 'HEAD', hash };
}

export async function fetchCommit(git: Git, url: string, { branch }: Head, signal: AbortSignal): Promise<Commit> {
  const here = ['--git-dir=repository'];
  await git.run(['init', '--quiet', '--bare', 'repository'], signal);
  const from = branch === 'HEAD' ? 'HEAD' : `${branches}${branch}`;
  await git.run([...here, 'fetch', '--quiet', '--depth=1', '--no-tags', url, `+${from}:refs/kontiki/head`], signal);
  const about = (await git.run([...here, 'log', '-1', '--format=%H %s', 'refs/kontiki/head'], signal)).toString();
  const [, hash = '', subject = ''] = /^(\S+) (.*)$/m.exec(about) ?? [];
  const tree = (await git.run([...here, 'ls-tree', '-r', '-l', '-z', '--full-tree', hash], signal)).toString();
  const { entries, gaps } = chosen(tree);
  const names = entries.map(({ blob }) => `${blob}\n`).join('');
  const blobs = blobsIn(await git.run([...here, 'cat-file', '--batch'], signal, names));
  if (blobs.length !== entries.length)
    throw new NodeError('GitFailed', `git returned ${blobs.length} of ${entries.length} files`);
  const contents = new Map<string, Buffer>();
  for (const [index, { path }] of entries.entries()) {
    const blob = blobs[index]!;
    if (blob.subarray(0, lfsPointer.length).equals(lfsPointer))
      gaps.set(path, { why: 'is stored in Git LFS', mayBeDirectory: false });
    else contents.set(path, blob);
  }
  const shown = subject.replace(/\p{Cc}/gu, ' ').slice(0, subjectMax);
  return { branch, hash, subject: shown, files: filesOf(contents, gaps) };
}

interface Entry {
  path: string;
  blob: string;
  bytes: number;
}

/** Splits the output of `ls-tree` into the files to read and the rest. */
function chosen(tree: string): { entries: Entry[]; gaps: Map<string, Gap> } {
  const gaps = new Map<string, Gap>();
  const files: Entry[] = [];
  for (const line of tree.split('\0').filter(Boolean)) {
    const [, mode, blob = '', size, path = ''] = /^(\d+) \S+ (\S+) +(\S+)\t([\s\S]*)$/.exec(line) ?? [];
    const bytes = Number(size);
    if (mode === '120000') gaps.set(path, { why: 'is a symlink', mayBeDirectory: true });
    else if (mode === '160000') gaps.set(path, { why: 'is a submodule', mayBeDirectory: true });
    else if (!Number.isInteger(bytes)) throw new NodeError('GitFailed', `git failed to list a file in the commit: ${line}`);
    else if (bytes > fileBytesMax) gaps.set(path, { why: `is larger than ${fileBytesMax >> 20} MiB`, mayBeDirectory: false });
    else files.push({ path, blob, bytes });
  }
  const rank = ({ path, bytes }: Entry) => 2 * Number(bytes > smallBytesMax) + Number(!isManifestFile(path));
  const entries: Entry[] = [];
  let free = allBytesMax;
  for (const file of files.toSorted((a, b) => rank(a) - rank(b))) {
    if (file.bytes > free) {
      gaps.set(file.path, { why: `exceeds the limit of ${allBytesMax >> 20} MiB per commit`, mayBeDirectory: false });
      continue;
    }
    free -= file.bytes;
    entries.push(file);
  }
  return { entries, gaps };
}

/** `HASH blob SIZE`, a line break, the content and another line break for each. */
function blobsIn(output: Buffer): Buffer[] {
  const blobs: Buffer[] = [];
  for (let at = 0; at < output.length; ) {
    const end = output.indexOf(10, at);
    const size = Number(output.toString('latin1', at, end).split(' ')[2]);
    if (end < 0 || !Number.isInteger(size)) throw new NodeError('GitFailed', 'git failed to read a file in the commit');
    blobs.push(output.subarray(end + 1, end + 1 + size));
    at = end + 1 + size + 1;
  }
  return blobs;
}

export function filesOf(contents: ReadonlyMap<string, Uint8Array>, gaps: ReadonlyMap<string, Gap> = new Map()): Files {
  const folders = new Map<string, Set<string>>([['', new Set()]]);
  for (const path of [...contents.keys(), ...gaps.keys()]) {
    const parts = path.split('/');
    for (const [depth, name] of parts.entries()) {
      const folder = parts.slice(0, depth).join('/');
      folders.set(folder, (folders.get(folder) ?? new Set()).add(name));
    }
  }
  return {
    read: (path) => contents.get(path),
    gap: (path) => gaps.get(path),
    list: (folder) => folders.get(folder) && [...folders.get(folder)!],
  };
}
