/** A container's states, probes, ports and resources in words. Pure. */
import { singleQuoted } from '../../lib/text/command-line.ts';
import type { Container, ContainerState, PodContainer, Probe, Resources } from '../client/pod-spec.ts';
import { stateKind } from './state-codes.ts';

export interface StateSummary {
  text: string;
  style: 'good' | 'waiting' | 'bad';
  startedAt?: string | undefined;
  finishedAt?: string | undefined;
  message?: string | undefined;
}

/** Undefined for an empty state, such as the last one of a container that has never ended. */
export function stateSummary({ waiting, running, terminated }: ContainerState = {}): StateSummary | undefined {
  if (running) return { text: 'Running', style: 'good', startedAt: running.startedAt };
  if (terminated) {
    const { reason = 'Terminated', exitCode, finishedAt, message } = terminated;
    return { text: `${reason}, exit code ${exitCode}`, style: exitCode === 0 ? 'good' : 'bad', finishedAt, message };
  }
  if (!waiting) return undefined;

  const { reason, message } = waiting;
  return {
    text: reason ? `Waiting: ${reason}` : 'Waiting',
    style: stateKind(reason ?? '') === 'bad' ? 'bad' : 'waiting',
    message,
  };
}

export function currentState({ role, status }: PodContainer): StateSummary {
  const summary = stateSummary(status?.state) ?? { text: 'Not started', style: 'waiting' };
  // Init and ephemeral containers are never ready while they run.
  const isUnready = status?.state?.running && !status.ready && (role === 'app' || role === 'sidecar');
  return isUnready ? { ...summary, text: 'Running, not ready', style: 'waiting' } : summary;
}

/** Quotes where needed, so that the arguments can be told apart. */
export const argumentsText = (words: readonly string[]): string =>
  words.map((word) => (/^[^\s'"\\]+$/.test(word) ? word : singleQuoted(word))).join(' ');

export function probeAction({ exec, httpGet, tcpSocket, grpc }: Probe): string {
  if (httpGet)
    return `${httpGet.scheme ?? 'HTTP'} GET ${httpGet.host ?? ''}:${httpGet.port}${httpGet.path?.replace(/^\/?/, '/') ?? ''}`;
  if (tcpSocket) return `TCP ${tcpSocket.host ?? ''}:${tcpSocket.port}`;
  if (grpc) return `gRPC :${grpc.port} ${grpc.service ?? ''}`.trimEnd();
  return `exec ${argumentsText(exec?.command ?? [])}`;
}

export function probeTiming(probe: Probe): string {
  const { initialDelaySeconds = 0, periodSeconds = 10, timeoutSeconds = 1, failureThreshold = 3, successThreshold = 1 } = probe;
  const times = `delay ${initialDelaySeconds} s, period ${periodSeconds} s, timeout ${timeoutSeconds} s`;
  return `${times}, failure threshold ${failureThreshold}${successThreshold > 1 ? `, success threshold ${successThreshold}` : ''}`;
}

export function portTexts({ ports = [] }: Container): string[] {
  return ports.map(({ name, containerPort, protocol = 'TCP', hostPort }) =>
    [`${containerPort}/${protocol}`, name && ` (${name})`, hostPort ? `, host port ${hostPort}` : ''].join(''),
  );
}

export function resourceTexts({ requests = {}, limits = {} }: Resources = {}): string[] {
  return Object.keys({ ...requests, ...limits }).map((name) => {
    const amounts = [requests[name] && `request ${requests[name]}`, limits[name] ? `limit ${limits[name]}` : 'no limit'];
    return `${name}: ${amounts.filter(Boolean).join(', ')}`;
  });
}
