/** Brings the program to other machines by ssh, and has each join the cluster. */
import { delay, systemClock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import { Slots } from '../../lib/slots.ts';
import * as r from '../../machinery/resources.ts';
import type { NodeKeys } from '../../node/config/config.ts';
import { type AccessOptions, withApi } from '../client/api-access.ts';
import { CliError } from '../terminal/errors.ts';
import { installRemotely } from './remote-install.ts';

/** All at once would share one line out of this machine. */
const atOnce = 4;
const readyMs = 180_000;
const pollMs = 500;
const ownArchitecture = process.arch === 'arm64' ? 'aarch64' : 'x86_64';

export interface Joining {
  /** The machines only vote. */
  witness?: boolean | undefined;
  keys?: NodeKeys;
  address: string;
  token: string;
}

/** `targets`: as ssh takes them. `file`: the one file for their processor. Resolves with the names of the new nodes. Throws CliError for all that failed. */
export async function addBySsh(
  targets: readonly string[],
  file: string | undefined,
  joining: Joining,
  access: AccessOptions,
): Promise<string[]> {
  const program = file ?? process.env.KONTIKI_FILE;
  if (!program)
    throw new CliError(
      'Usage',
      'this kontiki is not a release binary, so it cannot be copied: pass one with --file (npm run package builds packages/ARCH/kontiki)',
    );
  const addOne = async (target: string) => {
    const name = await installRemotely(target, { ...joining, program, architecture: file ? undefined : ownArchitecture });
    // A witness is no node.
    if (!joining.witness) await untilReady(name, access);
    return name;
  };
  const slots = new Slots(atOnce);
  const { signal } = new AbortController();
  const results = await Promise.allSettled(targets.map((target) => slots.run(signal, () => addOne(target))));
  const failed = results.flatMap((result, index) =>
    result.status === 'rejected' ? [`${targets[index]}: ${errorMessage(result.reason)}`] : [],
  );
  if (failed.length > 0) throw new CliError('CommandFailed', failed.join('\n'));
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
}

async function untilReady(name: string, access: AccessOptions): Promise<void> {
  const timeout = AbortSignal.timeout(readyMs);
  await withApi(access, async ({ client }) => {
    for (;;) {
      const node = await client.get(r.nodes, name).catch(() => undefined);
      if (node?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True')) return;
      if (timeout.aborted)
        throw new CliError('NotReady', `${name} joined, but is not Ready after ${readyMs / 1_000} s: kontiki why node/${name}`);
      await delay(systemClock, pollMs);
    }
  });
}
