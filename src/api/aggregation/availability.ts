/** Checks the availability of an extension API server: its Service, endpoints and response. */

import { errorMessage } from '../../lib/errors.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { StatusError } from '../../machinery/values/status.ts';
import type { StoreReader } from '../../store/types.ts';
import { slicesOfService } from '../objects/lookups.ts';
import { objectOf } from '../objects/stored-objects.ts';
import { systemUser } from '../requests/user.ts';
import { destinationsOfService } from '../upstream/destinations.ts';
import { failureText } from '../upstream/failure-text.ts';
import type { Server, Upstreams } from '../upstream/upstream.ts';
import type { RemoteService } from './api-services.ts';
import { type ExtensionServerDeps, extensionServer, remoteUserHeaders } from './extension-servers.ts';

/** A larger or slower response counts as unavailable. */
const responseBytesMax = 1024 * 1024;
const checkMs = 5_000;
/** Maximum number of endpoints probed per check. */
const probedMax = 5;
/** Consecutive checks that must yield a new message for the same failure before the status is updated. */
const messageChangeThreshold = 3;

export interface Availability {
  status: 'True' | 'False';
  reason: string;
  message: string;
}

const missing = (reason: string, message: string): Availability => ({ status: 'False', reason, message });

/** Why the Service cannot work, judging by the cluster's objects; undefined if it can. Only reads the store. */
export function serviceProblem({ spec }: RemoteService, store: StoreReader): Availability | undefined {
  const { namespace, name, port } = spec.service;
  const where = `service/${name} in ${JSON.stringify(namespace)}`;
  const record = store.get(`/registry/core/services/${namespace}/${name}`);
  if (!record) return missing('ServiceNotFound', `${where} is not present`);
  const { spec: found } = objectOf(record) as Service;
  if (found?.type === 'ExternalName') return undefined;
  const servicePort = found?.ports?.find((candidate) => candidate.port === port);
  if (!servicePort) return missing('ServicePortError', `${where} is not listening on port ${port}`);
  const slices = slicesOfService(store, namespace, name);
  if (slices.length === 0) return missing('EndpointsNotFound', `cannot find endpoints for ${where}`);
  const portName = servicePort.name ?? '';
  const ready = slices.some(
    ({ ports, endpoints = [] }) =>
      ports?.some((candidate) => (candidate.name ?? '') === portName) &&
      endpoints.some(({ conditions }) => conditions?.ready !== false),
  );
  if (ready) return undefined;
  return missing('MissingEndpoints', `endpoints for ${where} have no addresses with port name ${JSON.stringify(portName)}`);
}

interface ProbeDeps extends ExtensionServerDeps {
  upstreams: Upstreams;
  signal: AbortSignal;
}

/** Requests discovery from each endpoint; one response is enough. Rejects only with the signal's reason. */
export async function availabilityOf(service: RemoteService, deps: ProbeDeps): Promise<Availability> {
  const problem = serviceProblem(service, deps.store);
  if (problem) return problem;
  const server = extensionServer(service, deps);
  const endpoints = destinationsOfService(deps.store, service.spec.service).slice(0, probedMax);
  const responses = endpoints.map((endpoint) => {
    const key = `${server.key}@${JSON.stringify(endpoint)}`;
    return responseOf(service, { ...server, key, destination: () => endpoint }, deps);
  });
  const found = await Promise.all(responses);
  return found.find(({ status }) => status === 'True') ?? (found[0] as Availability);
}

async function responseOf({ spec }: RemoteService, server: Server, { upstreams, signal }: ProbeDeps): Promise<Availability> {
  const { group, version, service: reference } = spec;
  const path = `/apis/${group}/${version}`;
  const url = `https://${reference.name}.${reference.namespace}.svc:${reference.port}${path}`;
  const late = AbortSignal.timeout(checkMs);
  try {
    const { code } = await upstreams.request(server, {
      method: 'GET',
      path,
      headers: { host: `${reference.name}.${reference.namespace}.svc`, ...remoteUserHeaders(systemUser) },
      bytesMax: responseBytesMax,
      signal: AbortSignal.any([signal, late]),
    });
    if (code >= 200 && code < 300) return { status: 'True', reason: 'Passed', message: 'all checks passed' };
    return missing('FailedDiscoveryCheck', `failing or missing response from ${url}: bad status from ${url}: ${code}`);
  } catch (error) {
    signal.throwIfAborted();
    const why = late.aborted
      ? 'context deadline exceeded'
      : error instanceof StatusError
        ? errorMessage(error)
        : failureText(error, server);
    return missing('FailedDiscoveryCheck', `failing or missing response from ${url}: Get ${JSON.stringify(url)}: ${why}`);
  }
}

/** Debounces status updates. The error for an unreachable server depends on which timeout fires first, which alone is not a change. */
export class AvailabilityDebouncer {
  /** Recent results that differ from the service's status. Reset when the object changes. */
  readonly #other = new WeakMap<RemoteService, { message: string; times: number }>();

  hasChanged(service: RemoteService, { status, reason, message }: Availability): boolean {
    const reported = conditionOf(service, 'Available');
    if (reported?.status !== status || reported.reason !== reason) return true;
    if (reported.message === message) {
      this.#other.delete(service);
      return false;
    }
    const before = this.#other.get(service);
    const times = before?.message === message ? before.times + 1 : 1;
    this.#other.set(service, { message, times });
    return times >= messageChangeThreshold;
  }
}
