/**
 * Resolves paths inside a container's root as the container would. Symlinks in an image can contain absolute paths or `..`, and
 * must never escape to the host.
 */

import { dirname, join, normalize, relative } from 'node:path';
import { readInside, readInUserDir } from '../../host/linux/file-systems/guest-files.ts';
import { linkAt } from '../../host/linux/file-systems/links.ts';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { ignoring } from '../../lib/errors.ts';

const linksMax = 40;

/** The host path of `path` inside `root`. The last part need not exist. */
export async function resolveInRoot(root: string, path: string, readLink = linkAt): Promise<string> {
  let inside = '/';
  let rest = normalize(`/${path}`).split('/').filter(Boolean);
  let links = 0;
  while (rest.length) {
    const [part, ...after] = rest as [string, ...string[]];
    const next = normalize(join(inside, part));
    const target = await readLink(join(root, next)).catch(ignoring('ENOTDIR'));
    if (target === undefined) {
      inside = next;
      rest = after;
      continue;
    }
    if (++links > linksMax) throw Object.assign(new Error(`too many symbolic links: ${path}`), { code: 'ELOOP' });
    const whole = target.startsWith('/') ? target : join(dirname(next), target);
    rest = [...normalize(`/${whole}`).split('/').filter(Boolean), ...after];
    inside = '/';
  }
  return join(root, inside);
}

const readMax = 4 << 20;

/** The text of a file inside `root`, or '' when it does not exist. AgentError 'ContainerConfig' for what is no regular file, or too large. */
export async function readInRoot(root: string, path: string): Promise<string> {
  const inside = relative(root, await resolveInRoot(root, path));
  return (await readInside(root, inside, { name: path, bytesMax: readMax }))?.toString('utf8') ?? '';
}

/** Like `readInRoot`, for a volume. */
export async function readInVolumeRoot(root: string, path: string): Promise<string> {
  const found = await resolveInRoot(root, path, (link) => userFiles.readlink(link).catch(ignoring('ENOENT', 'EINVAL')));
  return String((await readInUserDir(root, relative(root, found), { name: path, bytesMax: readMax })) ?? '');
}
