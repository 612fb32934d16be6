/**
 * This node's entries in the host's /var/log and /run/netns. Other nodes, a kubelet and users share those directories, so each
 * entry proves its owner: a symlink by its target, a network namespace by the prefix of its name.
 */

import { existsSync, mkdirSync, readdirSync, readlinkSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { bindNamespace } from '../../host/linux/executor/system-calls.ts';
import { removeMountPoint, unmountBelow } from '../../host/linux/file-systems/mounts.ts';
import { spawnSync } from '../../host/linux/processes/spawn.ts';
import { lazily } from '../../lib/async/deferred.ts';
import { tolerating } from '../../lib/errors.ts';
import { type HostDirs, logDirNames, logRootOf, netnsName, netnsPrefix, standardHostDirs } from './names.ts';

export const namesIn = (dir: string): string[] => tolerating(['ENOENT', 'ENOTDIR'], () => readdirSync(dir)) ?? [];

/** Undefined if there is no symlink. */
export const targetOf = (link: string): string | undefined =>
  tolerating(['ENOENT', 'ENOTDIR', 'EINVAL'], () => readlinkSync(link));

/** Leaves whatever already has that name. */
export function addLink(target: string, link: string): void {
  mkdirSync(dirname(link), { recursive: true, mode: 0o755 });
  tolerating(['EEXIST'], () => symlinkSync(target, link));
}

export function removeOwnLink(dataDir: string, link: string): void {
  if (targetOf(link)?.startsWith(`${logRootOf(dataDir)}/`)) rmSync(link, { force: true });
}

/** For a reset. The directories stay: they may be mount points in the containers of another node. */
export function removeHostEntries(dataDir: string, { logs, netns }: HostDirs = standardHostDirs): void {
  for (const dir of logDirNames.map((name) => join(logs, name))) {
    // A dangling link is no reason to fail a reset.
    tolerating(['EACCES', 'EROFS'], () => {
      for (const name of namesIn(dir)) removeOwnLink(dataDir, join(dir, name));
    });
  }

  for (const file of ownNamespaces(dataDir, netns)) {
    spawnSync('umount', ['--lazy', file], { stdio: 'ignore' });
    rmSync(file, { force: true });
  }
}

function ownNamespaces(dataDir: string, dir: string): string[] {
  const prefix = netnsPrefix(dataDir);
  return namesIn(dir)
    .filter((name) => name.startsWith(prefix))
    .map((name) => join(dir, name));
}

/** A second mount of each pod's network namespace. Pods keep running if someone removes it. */
export class NamedNamespaces {
  readonly #dataDir: string;
  readonly #dir: string;
  readonly #executor: Executor;

  constructor(dataDir: string, dir: string, executor: Executor) {
    this.#dataDir = dataDir;
    this.#dir = dir;
    this.#executor = executor;
  }

  /** As `ip netns add` does. If that came later, it would cover our mounts, and they could never be removed. */
  readonly prepare = lazily(async () => {
    mkdirSync(this.#dir, { recursive: true, mode: 0o755 });
    const script = 'mount --make-rshared "$0" 2>/dev/null || { mount --rbind "$0" "$0" && mount --make-rshared "$0"; }';
    await this.#executor.check('sh', ['-c', script, this.#dir]);
  });

  /** Returns the new file. Idempotent. */
  async add(podUid: string, source: string): Promise<string> {
    await this.prepare();
    const file = this.#fileOf(podUid);
    const wanted = statSync(source);
    const found = statSync(file, { throwIfNoEntry: false });
    if (found?.dev === wanted.dev && found.ino === wanted.ino) return file;

    await this.#remove(file);
    writeFileSync(file, '');
    await bindNamespace(this.#executor, source, file);
    return file;
  }

  remove(podUid: string): Promise<void> {
    return this.#remove(this.#fileOf(podUid));
  }

  async keepOnly(podUids: readonly string[]): Promise<void> {
    const kept = new Set(podUids.map((uid) => this.#fileOf(uid)));
    for (const file of ownNamespaces(this.#dataDir, this.#dir)) if (!kept.has(file)) await this.#remove(file);
  }

  #fileOf(podUid: string): string {
    return join(this.#dir, netnsName(this.#dataDir, podUid));
  }

  async #remove(file: string): Promise<void> {
    if (!existsSync(file)) return;
    await unmountBelow(file, this.#executor);
    await removeMountPoint(file);
  }
}
