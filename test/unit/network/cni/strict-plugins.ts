/** In-process fake CNI plugins that reject calls the specification forbids, and fail on demand. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { HostError } from '../../../../src/host/errors.ts';
import type { CommandOptions, CommandResult, Executor } from '../../../../src/host/executor.ts';
import { Plugins } from '../../../../src/network/cni/plugins.ts';

type Json = Record<string, unknown>;
interface Config extends Json {
  cniVersion: string;
  name: string;
  type: string;
  prevResult?: Json;
  runtimeConfig?: Json;
}

const versions = ['0.1.0', '0.2.0', '0.3.0', '0.3.1', '0.4.0', '1.0.0', '1.1.0'];

class Refusal extends Error {}
function insist(isRight: unknown, message: string): asserts isRight {
  if (!isRight) throw new Refusal(message);
}

export class StrictPlugins {
  readonly dir = mkdtempSync(join(tmpdir(), 'kontiki-cni-'));
  /** `COMMAND TYPE INTERFACE` */
  readonly calls: string[] = [];
  /** The configurations received for attaching pods. */
  readonly configs: Config[] = [];
  /** What plugins have created and not yet deleted. */
  readonly made = new Map<string, { runtimeConfig: Json | undefined }>();
  /** `TYPE COMMAND` → `crash`, `hang`, `wait` (until aborted), `babble`, or any other text as the plugin's error. */
  readonly faults = new Map<string, string>();
  /** The valid attachments of the last GC. */
  valid: unknown;
  readonly plugins: Plugins;

  constructor(...types: string[]) {
    for (const type of types) writeFileSync(join(this.dir, type), '', { mode: 0o700 });
    const executor = { run: (program: string, _: readonly string[], options?: CommandOptions) => this.#run(program, options) };
    this.plugins = new Plugins({ executor: executor as Executor, dirs: [join(this.dir, 'none'), this.dir] });
  }

  uninstall(type: string): void {
    rmSync(join(this.dir, type));
  }

  remove(): void {
    rmSync(this.dir, { recursive: true });
  }

  async #run(program: string, { env = {}, stdin = '', timeoutMs = 0, signal }: CommandOptions = {}): Promise<CommandResult> {
    const type = basename(program);
    const config = JSON.parse(String(stdin)) as Config;
    const ended = (exitCode: number, response: unknown, stopped?: string): CommandResult => {
      const stdout = typeof response === 'string' ? response : JSON.stringify(response);
      return { exitCode, signal: stopped, stdout, stderr: '' };
    };
    const { CNI_COMMAND: command = '', CNI_IFNAME: device = '' } = env;
    if (command === 'VERSION') return ended(0, { supportedVersions: type === 'old' ? versions.slice(0, 5) : versions });
    this.calls.push(`${command} ${type} ${device}`.trim());
    const fault = this.faults.get(`${type} ${command}`);
    if (fault === 'crash') return ended(137, '', 'SIGKILL');
    if (fault === 'babble') return ended(0, 'all is well\n');
    if (fault === 'hang') {
      const why = `timed out after ${timeoutMs} ms`;
      throw new HostError('CommandFailed', `${program}: ${why}`, { why });
    }
    if (fault === 'wait') {
      await new Promise((resolve) => signal?.addEventListener('abort', resolve, { once: true }));
      signal?.throwIfAborted();
    }
    if (fault) return ended(1, { code: 11, msg: fault });
    try {
      return ended(0, this.#respond(type, command, config, env) ?? '');
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return ended(1, { code: 7, msg: `${type} ${command}: ${error.message}` });
    }
  }

  #respond(type: string, command: string, config: Config, env: Record<string, string>): Json | undefined {
    const { CNI_CONTAINERID: id, CNI_NETNS: sandbox, CNI_IFNAME: name, CNI_PATH: path } = env;
    const { cniVersion, prevResult, runtimeConfig } = config;
    const since = (first: string) => versions.indexOf(cniVersion) >= versions.indexOf(first);
    insist(config.type === type && config.name && path, 'type, name and CNI_PATH are needed');
    insist(!('capabilities' in config) && !('cniVersions' in config), 'it has members that are for the runtime alone');
    const key = `${type} ${id} ${name}`;
    const before = this.made.get(key);
    const passed = (prevResult?.passed as string[] | undefined) ?? [];
    if (command === 'ADD') {
      this.configs.push(config);
      insist(id && sandbox && name, 'CNI_CONTAINERID, CNI_NETNS and CNI_IFNAME are needed');
      insist(!before, 'the container was added before');
      insist(prevResult === undefined || since('0.3.0'), 'this version has no prevResult');
      const address = since('0.3.0')
        ? { interfaces: [{ name: 'veth' }, { name, sandbox }], ips: [{ address: '10.9.0.5/24', interface: 1 }] }
        : { ip4: { ip: '10.9.0.5/24' } };
      this.made.set(key, { runtimeConfig });
      return { cniVersion, ...address, passed: [...passed, type] };
    }
    if (command === 'DEL') {
      insist(id && name, 'CNI_CONTAINERID and CNI_IFNAME are needed');
      insist(since('0.4.0') || prevResult === undefined, 'this version has no prevResult for DEL');
      insist(!before || isDeepStrictEqual(before.runtimeConfig, runtimeConfig), 'runtimeConfig is not that of ADD');
      this.made.delete(key);
    } else if (command === 'CHECK') {
      insist(since('0.4.0') && before, 'this version has no CHECK, or the container was not added');
      insist(passed.includes(type), 'prevResult is not the last result of ADD');
    } else if (command === 'GC') {
      this.valid = config['cni.dev/valid-attachments'];
      insist(since('1.1.0') && Array.isArray(this.valid), 'this version has no GC, or cni.dev/valid-attachments is missing');
    } else insist(command === 'STATUS' && since('1.1.0'), 'unknown command');
    return undefined;
  }
}
