/** Kontiki's image in Podman containers, each with its own storage, attached to a private switch. */

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { errorCode } from '../../../src/lib/errors.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { execute } from '../../support/lab.ts';
import { Switch } from '../../support/switch.ts';

const commandMs = 120_000;
const pollMs = 100;

export class PodmanHosts {
  /** Not below /tmp, which may be in memory: overlays need a real disk. */
  readonly #dir = mkdtempSync('/var/tmp/ktk-podman-');
  readonly #switch = new Switch(basename(this.#dir));
  readonly #namespaces = new Map<string, string>();

  /** Throws with Podman's error output. */
  async podman(...words: string[]): Promise<string> {
    const storage = ['--root', join(this.#dir, 'storage'), '--runroot', join(this.#dir, 'run')];
    // Neither systemd nor its journal is available.
    const plain = ['--cgroup-manager', 'cgroupfs', '--events-backend', 'file'];
    const { code, stdout, stderr } = await execute('podman', [...storage, ...plain, ...words], { timeoutMs: commandMs });
    if (code !== 0) throw new Error(`podman ${words.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  }

  /** `words`: Podman options, the image and its arguments. Resolves when the API server responds. */
  async start(name: string, ...words: string[]): Promise<void> {
    const namespace = this.#switch.connect();
    this.#namespaces.set(name, namespace);
    // Debian 12's Podman needs these with hybrid cgroups.
    const limits = ['--runtime', 'runc', '--ulimit', 'nofile=1024:4096', '--ulimit', 'nproc=4096:4096'];
    const own = ['--name', name, '--hostname', name, '--privileged', '--network', `ns:/run/netns/${namespace}`];
    await this.podman('run', '--detach', ...own, ...limits, ...words);
    for (;;) {
      const responds = await this.inside(name, 'kontiki', 'kubeconfig').then(
        () => true,
        () => false,
      );
      if (responds) return;
      if ((await this.podman('inspect', '--format', '{{.State.Running}}', name)).trim() !== 'true')
        throw new Error(`${name} has ended: ${await this.podman('logs', name)}`);
      await delay(systemClock, pollMs);
    }
  }

  inside(name: string, ...words: string[]): Promise<string> {
    return this.podman('exec', name, ...words);
  }

  /** Runs kubectl in a container's network namespace. */
  async kubectl(name: string, kubeconfig: string, ...words: string[]): Promise<string> {
    const inside = [`--net=/run/netns/${this.#namespaces.get(name)}`, 'kubectl', '--kubeconfig', kubeconfig, ...words];
    const { code, stdout, stderr } = await execute('nsenter', inside, { timeoutMs: commandMs });
    if (code !== 0) throw new Error(stderr);
    return stdout;
  }

  async close(): Promise<void> {
    await this.podman('rm', '--force', '--all', '--volumes', '--time', '0');
    // After a container exits, Podman spawns a cleanup process that may run later than this and remounts its storage.
    const timeout = AbortSignal.timeout(commandMs);
    while (isNamedByProcess(this.#dir)) await delay(systemClock, pollMs, timeout);
    // Its storage may be bind-mounted on itself.
    await execute('umount', ['--recursive', '--lazy', join(this.#dir, 'storage/overlay')]);
    rmSync(this.#dir, { recursive: true });
    this.#switch.close();
  }
}

function isNamedByProcess(dir: string): boolean {
  return readdirSync('/proc').some((pid) => {
    try {
      return /^\d+$/.test(pid) && readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(dir);
    } catch (error) {
      if (['ENOENT', 'ESRCH'].includes(errorCode(error) ?? '')) return false;
      throw error;
    }
  });
}
