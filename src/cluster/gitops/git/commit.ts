/** Finds and reads the latest commit of a branch or tag. Nothing is checked out, so no file in it can affect git or this host. */

import { NodeError } from '../../../lib/node-error.ts';
import { sizeText } from '../../../lib/text/size-text.ts';
import { isManifestFile } from '../../../machinery/manifests/reading.ts';
import type { GitSession } from '../linux/git.ts';
import { type Files, filesOf, type Gap } from '../manifests/files.ts';

export interface Head {
  branch: string;
  hash: string;
  /** What to fetch. */
  ref: string;
}

export interface Commit extends Omit<Head, 'ref'> {
  subject: string;
  files: Files;
}

/** Larger files are not read, nor those that exceed the total. The source reports them if they may hold its manifests. */
const fileBytesMax = 16 << 20;
const allBytesMax = 32 << 20;
/** Files up to this size are read first, so that a few large ones cannot crowd them out. */
const smallBytesMax = 1 << 20;
const lfsPointer = Buffer.from('version https://git-lfs.github.com/spec/');
const subjectMax = 72;

const failed = (why: string) => new NodeError('GitFailed', why);
const fileGap = (why: string): Gap => ({ why, mayBeDirectory: false });

/** `branch` is a branch, else a tag, else a full commit hash. Without it, the default branch is used. */
export async function latestHead(git: GitSession, url: string, branch: string | undefined, signal: AbortSignal): Promise<Head> {
  // The name with ^{} gives the commit of an annotated tag.
  const refs = branch === undefined ? ['HEAD'] : [`refs/heads/${branch}`, `refs/tags/${branch}^{}`, `refs/tags/${branch}`];
  const listing = (await git.run(['ls-remote', '--symref', '--', url, ...refs], signal)).toString();
  const link = /^ref: refs\/heads\/(\S+)\tHEAD$/m.exec(listing)?.[1];
  const hashes = new Map([...listing.matchAll(/^([0-9a-f]{40,64})\t(.*)$/gm)].map(([, hash = '', ref = '']) => [ref, hash]));
  const ref = refs.find((one) => hashes.has(one));
  if (ref) return { branch: branch ?? link ?? 'HEAD', hash: hashes.get(ref)!, ref: ref.replace('^{}', '') };
  if (branch === undefined) throw failed('the repository is empty');
  if (/^(?:[0-9a-f]{40}|[0-9a-f]{64})$/i.test(branch)) return { branch: 'commit', hash: branch.toLowerCase(), ref: branch };
  const hint = /^[0-9a-f]{7,}$/i.test(branch) ? '; a commit needs all 40 digits of its hash, or 64 with SHA-256' : '';
  throw failed(`branch ${branch} not found${hint}`);
}

export async function fetchCommit(git: GitSession, url: string, head: Head, signal: AbortSignal): Promise<Commit> {
  const { branch, ref } = head;
  const here = ['--git-dir=repository'];
  // git fetches only into a repository with the server's hash function. Before 2.28 it lacks this option.
  const format = head.hash.length === 64 ? ['--object-format=sha256'] : [];
  await git.run(['init', '--quiet', '--bare', ...format, 'repository'], signal);
  await git.run([...here, 'fetch', '--quiet', '--depth=1', '--no-tags', url, `+${ref}:refs/kontiki/head`], signal);
  const about = (await git.run([...here, 'log', '-1', '--format=%H %s', 'refs/kontiki/head'], signal)).toString();
  const [, hash = '', subject = ''] = /^(\S+) (.*)$/m.exec(about) ?? [];
  const tree = (await git.run([...here, 'ls-tree', '-r', '-l', '-z', '--full-tree', hash], signal)).toString();
  const { entries, gaps } = chosen(tree);
  const names = entries.map(({ blob }) => `${blob}\n`).join('');
  const blobs = blobsIn(await git.run([...here, 'cat-file', '--batch'], signal, names));
  if (blobs.length !== entries.length) throw failed(`git returned ${blobs.length} of ${entries.length} files`);
  const contents = new Map<string, Buffer>();
  for (const [index, { path }] of entries.entries()) {
    const blob = blobs[index]!;
    if (blob.subarray(0, lfsPointer.length).equals(lfsPointer)) gaps.set(path, fileGap('is stored in Git LFS'));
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
    else if (!Number.isInteger(bytes)) throw failed(`git failed to list a file in the commit: ${line}`);
    else if (bytes > fileBytesMax) gaps.set(path, fileGap(`is larger than ${sizeText(fileBytesMax, 'amount')}`));
    else files.push({ path, blob, bytes });
  }
  const rank = ({ path, bytes }: Entry) => 2 * Number(bytes > smallBytesMax) + Number(!isManifestFile(path));
  const entries: Entry[] = [];
  let free = allBytesMax;
  for (const file of files.toSorted((a, b) => rank(a) - rank(b))) {
    if (file.bytes <= free) {
      free -= file.bytes;
      entries.push(file);
    } else gaps.set(file.path, fileGap(`exceeds the limit of ${sizeText(allBytesMax, 'amount')} per commit`));
  }
  return { entries, gaps };
}

/** Parses `HASH blob SIZE`, a line break, the content and another line break, for each blob. */
function blobsIn(output: Buffer): Buffer[] {
  const blobs: Buffer[] = [];
  for (let at = 0; at < output.length;) {
    const end = output.indexOf(10, at);
    const size = Number(output.toString('latin1', at, end).split(' ')[2]);
    if (end < 0 || !Number.isInteger(size)) throw failed('git failed to read a file in the commit');
    blobs.push(output.subarray(end + 1, end + 1 + size));
    at = end + 1 + size + 1;
  }
  return blobs;
}
