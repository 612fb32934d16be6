/** Installs Kontiki on other hosts over SSH and joins them to the cluster. */

import { poll } from '../../lib/async/poll.ts';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { lastLines } from '../../machinery/commands/ssh.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { type AccessOptions, type Api, sourceOfCalls, withApi } from '../client/api-access.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';
import { stderr } from '../terminal/streams.ts';
import { binarySizeOf } from './binary-size.ts';
import { type Expected, hostProblem, nameOf, spaceProblem } from './host-checks.ts';
import { wantsOpened } from './host-ports.ts';
import { nodeArguments } from './node-options.ts';
import { connect } from './remote-install.ts';
import { passwordSource } from './root-session.ts';

/** Limits concurrency, since all uploads share this host's uplink. */
const concurrencyMax = 4;
const readyMs = 180_000;
const pollMs = 500;
const ownArchitecture = process.arch === 'arm64' ? 'aarch64' : 'x86_64';

export interface Joining extends Omit<Expected, 'architecture'> {
  witness?: boolean | undefined;
  openPorts?: boolean | undefined;
  /** The result of `reachableHosts`. */
  reachable?: ReadonlyMap<string, string>;
  address: string;
  token: string;
}

/** `targets`: as `sshDestination` takes them. `file`: the release binary for their CPU. Resolves with the names of the new nodes. Throws CliError for all that failed. */
export async function addBySsh(
  targets: readonly string[],
  file: string | undefined,
  joining: Joining,
  access: AccessOptions,
): Promise<string[]> {
  const program = file ?? process.env.KONTIKI_FILE;
  if (!program)
    throw usageError(
      'this kontiki is not a release binary, so it cannot be copied: pass one with --file (npm run package builds packages/ARCH/kontiki)',
    );
  const { witness, keys = {}, address, token, reachable, openPorts } = joining;
  const options = [...(witness ? ['--witness'] : []), '--join', address, ...nodeArguments(keys)];
  const members = [...(joining.members ?? [])];
  const size = await binarySizeOf(program);
  const askPassword = passwordSource();
  const { signal } = new AbortController();
  // Kontiki's and ssh's prompts share one terminal.
  const logins = new Semaphore(process.stdin.isTTY ? 1 : concurrencyMax);
  const addOne = async (target: string) => {
    const report = (step: string) => void logins.run(signal, async () => stderr.write(`${target}: ${step}\n`));
    report('connecting');
    const host = await logins.run(signal, () => connect(target, program, options, askPassword));
    const problem =
      hostProblem(host.facts, { architecture: file ? undefined : ownArchitecture, keys, members }) ??
      spaceProblem(host.facts, size, witness);
    if (problem) {
      await host.close();
      throw commandFailed(`${lastLines(problem)}\nNothing was changed on it.`);
    }
    // Hosts from one image have the same name.
    members.push({ id: target, name: nameOf(host.facts, keys) });
    report('copying and unpacking the binary');
    let opensPorts = false;
    const name = await host.install(token, reachable?.get(target), async (closed) => {
      opensPorts = await logins.run(signal, () => wantsOpened(target, closed, openPorts));
      report('installing the service and joining');
      return opensPorts;
    });
    // The installation fails if they stay closed.
    if (opensPorts) void logins.run(signal, async () => stderr.write(`opened the ports on ${target}\n`));
    // A witness has no Node.
    if (witness) return name;

    report(`waiting for node ${name} to be Ready`);
    await untilReady(name, access);
    return name;
  };
  const slots = new Semaphore(concurrencyMax);
  const results = await Promise.allSettled(targets.map((target) => slots.run(signal, () => addOne(target))));
  const failed = results.flatMap((result, index) =>
    result.status === 'rejected' ? [`${targets[index]}: ${errorMessage(result.reason)}`] : [],
  );
  const names = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  if (failed.length > 0) throw commandFailed([...failed, ...names.map((name) => `${name} is ready`)].join('\n'));
  return names;
}

async function untilReady(name: string, access: AccessOptions): Promise<void> {
  const wait = async ({ client }: Api) => {
    const isInTime = await poll({ clock: systemClock, intervalMs: pollMs, timeoutMs: readyMs }, async () => {
      const node = await client.get(r.nodes, name).catch(() => undefined);
      return node && isReady(node);
    });

    if (!isInTime)
      throw new CliError('NotReady', `${name} joined, but is not Ready after ${readyMs / 1_000} s: kontiki why node/${name}`);
  };
  await withApi(access, wait, sourceOfCalls(access));
}
