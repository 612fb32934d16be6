/** The computer of a user with the role `edit` in one namespace: Podman, a kubeconfig, and a checkout for each release. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { writeImageArchive } from '../../../scripts/image-archive.ts';
import { mountsAt } from '../../../src/lib/files/mount-table.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { faults, type Release, type Version } from './plan.ts';
import { baseImage, importedImages, namespace, projectFiles } from './project.ts';

interface Running {
  child: ChildProcess;
  /** `exit`: the exit code, or the signal that has killed it. */
  ended: Promise<{ exit: number | string; output: string }>;
}

const commandMsMax = 900_000;

export class User {
  /** Not below /tmp, which may be in memory: overlays need a real disk. */
  readonly #dir = mkdtempSync('/var/tmp/ktk-releases-');
  readonly #env = {
    ...process.env,
    KUBECONFIG: join(this.#dir, 'kubeconfig'),
    CONTAINERS_STORAGE_CONF: join(this.#dir, 'storage.conf'),
    CONTAINERS_CONF: join(this.#dir, 'containers.conf'),
  };

  async setUp(lab: Lab): Promise<void> {
    await lab.ok(['create', 'namespace', namespace]);
    const access = ['access', 'add', 'ann', '--role', 'edit', '-n', namespace, '-o', this.#env.KUBECONFIG];
    const { code, stderr } = await execute('./kontiki', access, { env: lab.asAdministrator });
    assert.equal(code, 0, stderr);

    const archive = join(this.#dir, 'image.tar');
    for (const image of importedImages()) {
      writeImageArchive(archive, image);
      await this.kontiki('image', 'import', archive);
    }

    const store = `graphroot = "${this.#dir}/store"\nrunroot = "${this.#dir}/run"`;
    this.#write('.', {
      'storage.conf': `[storage]\ndriver = "overlay"\n${store}\n[storage.options.overlay]\nskip_mount_home = "true"\n`,
      'containers.conf': `[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\ntmp_dir = "${this.#dir}/run/engine"\n`,
    });
    writeImageArchive(archive, baseImage());
    execFileSync('podman', ['load', '--quiet', '--input', archive], { env: this.#env });
  }

  /** Returns the output of a command that must succeed. */
  async kontiki(...words: string[]): Promise<string> {
    const { exit, output } = await this.#start('.', words).ended;
    assert.equal(exit, 0, output);
    return output;
  }

  up({ number, fault }: Release, version: Version): Running {
    const checkout = `checkout-${number}`;
    this.#write(checkout, projectFiles(version, fault));

    const seconds = fault && faults[fault].timeoutSeconds;
    // The first deployment would wait for the service that is never healthy.
    const options = [...(seconds ? [`--timeout=${seconds}s`] : []), ...(number === 0 ? ['--detach'] : [])];
    return this.#start(checkout, ['compose', 'up', '--build', '--engine=podman', ...options]);
  }

  remove(): void {
    // Podman leaves mounts in its store.
    const points = mountsAt(this.#dir).map(({ point }) => point);
    for (const point of points.sort().reverse()) execFileSync('umount', [point]);
    rmSync(this.#dir, { recursive: true });
  }

  #start(dir: string, words: string[]): Running {
    const { promise: ended, resolve: end } = Promise.withResolvers<Awaited<Running['ended']>>();
    const options = { cwd: join(this.#dir, dir), env: this.#env, timeout: commandMsMax };
    const child = execFile(resolve('kontiki'), words, options, (error, stdout, stderr) =>
      end({ exit: error?.signal ?? error?.code ?? 0, output: stdout + stderr }),
    );
    return { child, ended };
  }

  #write(dir: string, files: Record<string, string>): void {
    for (const [path, text] of Object.entries(files)) {
      const file = join(this.#dir, dir, path);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, text);
    }
  }
}
