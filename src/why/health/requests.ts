/** What the Ingress proxies of all nodes have counted for some backends. */
import { remedy } from '../../machinery/diagnosis/advice.ts';
import { type BackendCounters, lately, type RequestFailure } from '../../machinery/diagnosis/counters.ts';
import { trafficLoops } from '../../machinery/diagnosis/failing-loops.ts';
import { amountText, counted } from '../../machinery/values/words.ts';
import { type Cause, cause, type Diagnosis, joinDiagnoses } from '../explanation.ts';
import type { Sources } from '../sources.ts';

const failuresMin = 3;
/** Rarer failures get only a note. */
const failingShare = 0.02;
/** With this share, even a single failure is a cause. */
const obviousShare = 0.25;
/** The proxy keeps only the latest failures, so beyond this number their share says nothing. */
const manyFailures = 500;
/** An outage has ended after a pause of this many seconds, and of this many of the usual intervals between its failures. */
const pause = { seconds: 15, intervals: 3 };
/** The proxy's times are whole seconds. */
const roundingSeconds = 1;

type Failure = RequestFailure | 'auth-unavailable';

/** The failures of a server. The others are refusals. */
const outages: readonly Failure[] = ['server-error', 'timeout', 'connection-failed', 'invalid-response', 'auth-unavailable'];
export const nginx = 'on an Ingress: nginx.ingress.kubernetes.io';
export const protocolFix = remedy(
  'set-backend-protocol',
  `set the route's backend protocol to the one that the pods speak (${nginx}/backend-protocol)`,
);

export interface Traffic {
  backends: BackendCounters[];
  /** The number of nodes that gave no response. */
  silentNodes: number;
}

export async function readTraffic(sources: Sources, isWanted: (backend: BackendCounters) => boolean): Promise<Traffic> {
  // A proxy with outdated routes sends requests to pods that are gone. Its failures say nothing about the current pods.
  const outdated = new Set(sources.failuresOf(trafficLoops.routes).map(({ node }) => node));
  const nodes = sources.readyNodes().filter((node) => !outdated.has(node));

  const responses = await Promise.all(nodes.map((node) => sources.nodeEvidence.backendCounters(node)));
  const known = responses.filter((response) => typeof response !== 'string');
  const byName = Map.groupBy(known.flat().filter(isWanted), ({ name }) => name);
  return { backends: [...byName.values()].map((same) => same.reduce(sumOf)), silentNodes: responses.length - known.length };
}

function sumOf(a: BackendCounters, b: BackendCounters): BackendCounters {
  const add = <T extends Record<string, number>>(x: T, y: T) =>
    Object.fromEntries(Object.keys({ ...x, ...y }).map((key) => [key, (x[key] ?? 0) + (y[key] ?? 0)])) as T;
  const recentRequests = a.recentRequests + b.recentRequests;
  const [responses, failures] = [add(a.responses, b.responses), add(a.failures, b.failures)];
  const auth = a.authFailures ?? b.authFailures;
  const authFailures = auth && { ...auth, count: (a.authFailures?.count ?? 0) + (b.authFailures?.count ?? 0) };
  return { ...a, recentRequests, responses, failures, authFailures, ages: joinedAges(a, b) };
}

function joinedAges(...both: BackendCounters[]): BackendCounters['ages'] {
  const all = both.flatMap(({ ages }) => ages ?? []);
  const failures = all.flatMap(({ firstFailure, lastFailure }) => [firstFailure ?? [], lastFailure ?? []].flat());
  const ofFailures = failures.length > 0 && { firstFailure: Math.max(...failures), lastFailure: Math.min(...failures) };
  return { request: Math.min(...all.map(({ request }) => request)), ...ofFailures };
}

const failuresOf = ({ failures, authFailures }: BackendCounters) =>
  Object.entries({ ...failures, ...(authFailures && { 'auth-unavailable': authFailures.count }) }) as [Failure, number][];

const outageCounts = (backend: BackendCounters): number[] =>
  failuresOf(backend).flatMap(([type, count]) => (outages.includes(type) ? count : []));

/** Whether the failures of servers have stopped, and a later request has succeeded. */
function hasRecovered(backend: BackendCounters): boolean {
  const { request = 0, firstFailure = 0, lastFailure = 0 } = backend.ages ?? {};
  const count = outageCounts(backend).reduce((sum, one) => sum + one, 0);
  const interval = (firstFailure - lastFailure) / Math.max(1, count - 1);
  return lastFailure > Math.max(request + roundingSeconds, pause.seconds, pause.intervals * interval);
}

const isFrequent = ({ recentRequests }: BackendCounters, count: number) =>
  count >= failuresMin && count >= Math.min(manyFailures, recentRequests * failingShare);

/** Refusals do not count: any client can cause them. */
export const isFailing = (backend: BackendCounters): boolean =>
  !hasRecovered(backend) && outageCounts(backend).some((count) => isFrequent(backend, count));

export function trafficFindings({ backends, silentNodes }: Traffic): Diagnosis {
  const findings = backends.flatMap((backend) =>
    failuresOf(backend).map(([type, count]): Diagnosis => {
      const found = failureCause(backend, type, `${counted(count, 'request')} for Service ${backend.service} ${lately}`);
      if (outages.includes(type) && hasRecovered(backend)) return { notes: [`${found.why}; later ones have succeeded`] };

      const isObvious = count >= Math.max(backend.recentRequests, Math.min(backend.responses.all, 100)) * obviousShare;
      if (found.code !== 'requests-denied')
        return isObvious || isFrequent(backend, count) ? { causes: [found] } : { notes: [found.why] };

      // To refuse some clients is the purpose of a rate limit or an IP list.
      return { notes: [found.why], ...(isObvious && { health: 'unknown', unchecked: ['whether these clients are wanted'] }) };
    }),
  );

  if (silentNodes > 0)
    findings.push({ health: 'unknown', unchecked: [`the Ingress proxy's counters on ${counted(silentNodes, 'node')}`] });
  return joinDiagnoses(findings);
}

function failureCause(backend: BackendCounters, type: Failure, requests: string): Cause {
  const { namespace, service, usesTls, timeoutSeconds, bodyBytesMax = 0 } = backend;

  switch (type) {
    case 'server-error': {
      const fix = `correct the error that their log shows: kubectl logs service/${service} -n ${namespace}`;
      return cause('backend-errors', `the pods themselves responded to ${requests} with HTTP 5xx`, fix);
    }
    case 'timeout': {
      const why = `${requests} got no response within the proxy's timeout of ${timeoutSeconds} s (HTTP 504)`;
      return cause('backend-timeout', why, `make the pods respond sooner, or raise the timeout (${nginx}/proxy-read-timeout)`);
    }
    case 'connection-failed':
      if (!usesTls) return cause('backend-unreachable', `${requests} got HTTP 503, because the pods accepted no connection`);
      return cause(
        'backend-protocol',
        `${requests} got HTTP 503: the route uses TLS to the pods, and no handshake succeeded`,
        protocolFix,
      );
    case 'invalid-response': {
      const why = `${requests} got HTTP 502: the pods sent no valid HTTP response; they expect another protocol, such as ${usesTls ? '' : 'HTTPS or '}gRPC, or abort requests`;
      return cause('backend-protocol', why, protocolFix);
    }
    case 'auth-unavailable': {
      const why = `${requests} got HTTP 503 from the proxy, because the auth server ${backend.authFailures?.server} gave no usable response`;
      return cause('auth-unavailable', why, "correct the auth server's address, or make it respond with 2xx, 401 or 403");
    }
    case 'body-too-large': {
      const why = `${requests} exceeded the route's body limit of ${amountText('memory', bodyBytesMax)} (HTTP 413)`;
      return cause('body-too-large', why, remedy('raise-body-limit', `raise that limit (${nginx}/proxy-body-size)`));
    }
    case 'rate-limited':
      return cause(
        'requests-denied',
        `${requests} exceeded the route's rate or connection limit (HTTP 429)`,
        'raise that limit, if these clients are wanted',
      );
    case 'source-denied':
      return cause(
        'requests-denied',
        `the route's IP allowlist or denylist refused ${requests} (HTTP 403)`,
        "allow the clients' addresses as the proxy sees them, if they are wanted",
      );
  }
}
