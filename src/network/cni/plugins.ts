/** Runs the node's CNI plugins: section 2 of the spec. */

import { constants } from 'node:fs';
import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { isHostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { succeeds } from '../../lib/async/promises.ts';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { tryParse } from '../../lib/collections/json.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import { NetworkError } from '../errors.ts';
import { type CniVersion, cniVersions, type PluginConfig } from './network-list.ts';

export type CniCommand = 'ADD' | 'DEL' | 'CHECK' | 'GC' | 'STATUS' | 'VERSION';

/** Identifies and locates an attachment. */
export interface AttachmentParameters {
  containerId: string;
  netnsFile: string;
  interface: string;
  /** `KEY=value;…` */
  args: string;
}

export interface PluginsOptions {
  executor: Executor;
  /** Searched in this order. */
  dirs: readonly string[];
  /** A plugin that takes longer is killed. Default: 60 s for ADD, 30 s otherwise. */
  timeoutMs?: number;
}

/** Longer than the `dhcp` plugin waits for a reply. */
const addMs = 60_000;
const otherMs = 30_000;
/** Hung plugins must leave executor slots for pods that do not need them. */
const atOnce = 8;
const never = new AbortController().signal;

async function findPlugin(type: string, dirs: readonly string[]): Promise<string | undefined> {
  for (const dir of dirs) {
    const file = join(dir, type);
    if (await succeeds(access(file, constants.X_OK))) return file;
  }
  return undefined;
}

/** NetworkError 'Network' lists the directories searched. */
export async function pluginProgram(type: string, dirs: readonly string[]): Promise<string> {
  const program = await findPlugin(type, dirs);
  if (program !== undefined) return program;
  const message = `CNI plugin ${type} not found in ${dirs.join(' or ')} on this node`;
  throw new NetworkError('Network', `${message}; most plugins are in the Debian package containernetworking-plugins`, {
    type,
    ...about({ type: 'network-plugin-missing', plugin: type }),
  });
}

export class Plugins {
  readonly #options: PluginsOptions;
  readonly #slots = new Semaphore(atOnce);
  readonly #versions = new Map<string, Promise<readonly string[]>>();

  constructor(options: PluginsOptions) {
    this.#options = options;
  }

  /** The plugin's binary; undefined if it is not installed. */
  find(type: string): Promise<string | undefined> {
    return findPlugin(type, this.#options.dirs);
  }

  program(type: string): Promise<string> {
    return pluginProgram(type, this.#options.dirs);
  }

  /** Returns the plugin's output, if any. Rejects with NetworkError 'Network' (its message and code) or the signal's reason. */
  async call(
    command: CniCommand,
    config: PluginConfig,
    { attachment, signal = never }: { attachment?: AttachmentParameters; signal?: AbortSignal | undefined } = {},
  ): Promise<unknown> {
    const { executor, dirs, timeoutMs = command === 'ADD' ? addMs : otherMs } = this.#options;
    const program = await this.program(config.type);
    const env = {
      CNI_COMMAND: command,
      CNI_PATH: dirs.join(':'),
      ...(attachment && {
        CNI_CONTAINERID: attachment.containerId,
        CNI_NETNS: attachment.netnsFile,
        CNI_IFNAME: attachment.interface,
        CNI_ARGS: attachment.args,
      }),
    };
    const failed = (why: string, code?: number) =>
      new NetworkError('Network', `${config.name ? `network ${config.name}: ` : ''}CNI plugin ${config.type}: ${why}`, {
        type: config.type,
        command,
        code,
      });
    const result = await this.#slots.run(signal, async () => {
      try {
        return await executor.run(program, [], { env, stdin: JSON.stringify(config), timeoutMs, signal });
      } catch (error) {
        signal.throwIfAborted();
        if (!isHostError(error, 'CommandFailed')) throw error;
        throw failed(String(error.fields.why ?? error.message));
      }
    });
    const { exitCode, signal: killer, stdout, stderr } = result;
    const response = tryParse(stdout);
    if (exitCode !== 0) {
      const { msg, details, code } = (response ?? {}) as { msg?: unknown; details?: unknown; code?: unknown };
      const words = [msg, details]
        .filter((part) => typeof part === 'string' && part !== '')
        .join('; ')
        // The `dhcp` plugin's wording.
        .replace('no more tries', 'no response from a DHCP server');
      const output = stderr.trim().slice(-500) || stdout.trim().slice(-500);
      const end = killer ? `killed by ${killer}` : `exit code ${exitCode}`;
      throw failed(words || output || end, typeof code === 'number' ? code : undefined);
    }
    if (response === undefined && stdout.trim() !== '') throw failed(`its output is not JSON: ${stdout.trim().slice(0, 200)}`);
    return response;
  }

  /** The newest of `versions` that all these plugins support, or the newest if they report none. */
  async commonVersion(versions: readonly CniVersion[], types: readonly string[], signal?: AbortSignal): Promise<CniVersion> {
    const newest = versions.at(-1) as CniVersion;
    if (versions.length === 1) return newest;
    const spoken = await Promise.all(types.map((type) => this.#versionsOf(type, signal)));
    return versions.findLast((version) => spoken.every((known) => known.length === 0 || known.includes(version))) ?? newest;
  }

  /** Cached: a replacement plugin also supports its predecessor's versions. */
  async #versionsOf(type: string, signal?: AbortSignal): Promise<readonly string[]> {
    const known = this.#versions.get(type);
    if (known) return known;
    const pending = this.call('VERSION', { type, cniVersion: cniVersions.at(-1) }, { signal }).then((response) => {
      const { supportedVersions } = (response ?? {}) as { supportedVersions?: unknown };
      return Array.isArray(supportedVersions) ? supportedVersions.map(String) : [];
    });
    this.#versions.set(type, pending);
    pending.catch(() => this.#versions.delete(type));
    return pending;
  }
}
