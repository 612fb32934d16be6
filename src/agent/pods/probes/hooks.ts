/** Lifecycle hooks (exec, httpGet, sleep): postStart right after the start, preStop before the stop signal. */

import { type Clock, delay } from '../../../lib/time/clock.ts';
import type { Container } from '../../../machinery/kinds/types.ts';
import type { PodRuntime } from '../../runtime/types.ts';
import type { HttpGet, NetworkChecks } from './network-checks.ts';

export interface HookParts extends Pick<NetworkChecks, 'httpHook'> {
  clock: Clock;
  runtime: PodRuntime;
}

export interface HookContext {
  target: { id: string; bundle: string };
  address: string | undefined;
  signal: AbortSignal;
}

type Handler = NonNullable<NonNullable<Container['lifecycle']>['postStart']>;

/** The error; undefined when the hook succeeded or there is none. Rejects only with the signal's reason. */
export function runPostStart(parts: HookParts, container: Container, context: HookContext): Promise<string | undefined> {
  return runHook(parts, container, container.lifecycle?.postStart, context);
}

export function runPreStop(parts: HookParts, container: Container, context: HookContext): Promise<string | undefined> {
  return runHook(parts, container, container.lifecycle?.preStop, context);
}

async function runHook(
  parts: HookParts,
  container: Container,
  handler: Handler | undefined,
  { target, address, signal }: HookContext,
): Promise<string | undefined> {
  if (!handler) return undefined;
  const failed = (kind: string, what: string, why: string) =>
    `${kind} lifecycle hook (${what}) for Container "${container.name}" failed - error: ${why}`;
  if (handler.exec) {
    const { command = [] } = handler.exec;
    const { exitCode, output } = await parts.runtime.exec(target, command, { signal });
    const line = command.join(' ');
    return exitCode === 0 ? undefined : failed('Exec', line, `command '${line}' exited with ${exitCode}: ${output.trim()}`);
  }
  if (handler.httpGet) {
    const request = (get: HttpGet) => parts.httpHook(get, container, address, signal);
    let response = await request(handler.httpGet);
    if (response?.isWithoutTls) {
      // Older kubelets never used TLS here, and manifests rely on that. Credentials are not sent unencrypted.
      const httpHeaders = handler.httpGet.httpHeaders?.filter(({ name }) => name.toLowerCase() !== 'authorization') ?? [];
      response = await request({ ...handler.httpGet, scheme: 'HTTP', httpHeaders });
    }
    // Any response counts as success.
    return response && failed('HTTP', handler.httpGet.path ?? '/', response.failure);
  }
  const seconds = (handler as { sleep?: { seconds: number } }).sleep?.seconds;
  if (seconds !== undefined) {
    await delay(parts.clock, seconds * 1_000, signal);
    return undefined;
  }
  // Kubernetes accepts tcpSocket in old manifests but has never run it.
  return `Cannot run handler: invalid handler of container "${container.name}"`;
}
