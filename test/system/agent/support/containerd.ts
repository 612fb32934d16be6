/** Debian's containerd with its own directories, socket and configuration, and a sandbox image. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { executable } from '../../../../src/agent/runtime/executable.ts';
import { mountsOf, until } from './agent-lab.ts';
import { dockerArchive } from './busybox-archive.ts';

const pauseImage = 'kontiki.test/pause:1';

export class Containerd {
  readonly dir: string;
  readonly socket: string;
  #process: ChildProcess | undefined;

  private constructor(dir: string) {
    this.dir = dir;
    this.socket = join(dir, 'containerd.sock');
  }

  /** `dir` must not exist. */
  static async open(dir: string): Promise<Containerd> {
    const containerd = new Containerd(dir);
    mkdirSync(join(dir, 'cni/bin'), { recursive: true });
    writeFileSync(join(dir, 'config.toml'), containerd.#configuration());
    // containerd brings up loopback with a CNI plugin.
    execFileSync('ln', ['-s', '/usr/lib/cni/loopback', join(dir, 'cni/bin')]);
    await containerd.start();
    const scratch = mkdtempSync(join(dir, 'image-'));
    mkdirSync(join(scratch, 'root'));
    writeFileSync(join(scratch, 'root/pause'), executable('pause'));
    chmodSync(join(scratch, 'root/pause'), 0o755);
    containerd.import(dockerArchive(scratch, pauseImage, { Entrypoint: ['/pause'] }));
    return containerd;
  }

  async start(): Promise<void> {
    const log = openSync(join(this.dir, 'log'), 'a');
    this.#process = spawn('containerd', ['--config', join(this.dir, 'config.toml')], { stdio: ['ignore', log, log] });
    await until('containerd answers', () => this.ctr('version'));
  }

  /** Containers keep running. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    const ended = once(this.#process!, 'exit');
    this.#process!.kill(signal);
    await ended;
  }

  ctr(...args: string[]): string {
    return execFileSync('ctr', ['--address', this.socket, '--namespace', 'k8s.io', ...args], { encoding: 'utf8', stdio: 'pipe' });
  }

  import(archive: string): void {
    this.ctr('images', 'import', archive);
  }

  /** Containers left behind by pods. */
  containers(): string[] {
    return this.ctr('containers', 'list', '--quiet').split('\n').filter(Boolean);
  }

  async close(): Promise<void> {
    await this.stop();
    for (const line of mountsOf(this.dir)) execFileSync('umount', ['--lazy', line.split(' ')[4]!]);
    rmSync(this.dir, { recursive: true });
  }

  #configuration(): string {
    const { dir, socket } = this;
    const cri = 'plugins."io.containerd.grpc.v1.cri"';
    return `version = 2
root = "${dir}/root"
state = "${dir}/state"
[grpc]
  address = "${socket}"
[plugins."io.containerd.internal.v1.opt"]
  path = "${dir}/opt"
[${cri}]
  sandbox_image = "${pauseImage}"
  # Containers that run the tests may lack CAP_SYS_RESOURCE.
  restrict_oom_score_adj = true
  [${cri}.cni]
    bin_dir = "${dir}/cni/bin"
    conf_dir = "${dir}/cni/net.d"
`;
  }
}
