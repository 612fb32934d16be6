/**
 * Sets `HOME` for users missing from the container's /etc/passwd. For such a uid runc, and so most of Kubernetes, uses `/`; crun
 * sets nothing, and programs that need a home directory, such as MinIO, then exit.
 */
import { basename, dirname } from 'node:path';
import { readInVolumeRoot } from './root-path.ts';
import type { OciMount } from './spec.ts';

const usersFile = '/etc/passwd';

/** The variables, with `HOME` if the runtime would leave it out. Pure. */
export function withHome(env: ReadonlyMap<string, string>, uid: number, passwd: string): ReadonlyMap<string, string> {
  const isNamed = passwd.split('\n').some((line) => line.split(':')[2] === String(uid));
  return isNamed || env.has('HOME') ? env : new Map([...env, ['HOME', '/']]);
}

/** The passwd file that the container sees: a volume may cover the image's. */
export async function usersSeen(ofImage: string, mounts: readonly OciMount[]): Promise<string> {
  const cover = mounts.findLast(({ destination }) => destination === usersFile || destination === dirname(usersFile));
  if (!cover) return ofImage;
  if (cover.destination !== usersFile) return readInVolumeRoot(cover.source, basename(usersFile));
  return readInVolumeRoot(dirname(cover.source), basename(cover.source));
}
