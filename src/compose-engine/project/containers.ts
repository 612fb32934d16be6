/** The containers of a project. Each has the name of its service. */
import type { Converted } from '../../compose/convert.ts';
import { projectLabel, serviceLabel } from '../../compose/names.ts';
import { poll } from '../../lib/async/poll.ts';
import type { ContainerStatus, Pod } from '../../machinery/kinds/types.ts';
import { composeOptionsOf } from '../../machinery/pods/compose-options.ts';
import * as r from '../../machinery/resources/resources.ts';
import { type Api, EngineError, type Session } from '../session.ts';

export interface Deployed {
  project: string;
  /** Undefined: the user has named only the project. */
  files: Converted | undefined;
  /** The object names of the services that the user has named. Empty: all. */
  services: string[];
}

export interface ServiceContainer {
  pod: Pod;
  service: string;
  status: ContainerStatus | undefined;
  /** Set when it has exited and is not restarted. */
  exitCode: number | undefined;
}

export async function podsOf({ client, namespace }: Api, project: string): Promise<Pod[]> {
  const { items } = await client.list(r.pods, { namespace, labelSelector: `${projectLabel}=${project}` });
  return items.filter(({ metadata }) => !metadata.deletionTimestamp);
}

const pollMs = 300;

/** Returns whether all pods of these services have ended within `limitMs`. */
export async function awaitPodsGone(
  { client, namespace, clock }: Session,
  project: string,
  services: readonly string[],
  limitMs: number,
): Promise<boolean> {
  if (services.length === 0) return true;
  const labelSelector = `${projectLabel}=${project},${serviceLabel} in (${services.join(',')})`;

  const areGone = await poll({ clock, intervalMs: pollMs, timeoutMs: limitMs }, async () => {
    const { items } = await client.list(r.pods, { namespace, labelSelector });
    return items.every(({ status }) => ['Succeeded', 'Failed'].includes(status?.phase ?? ''));
  });
  return areGone ?? false;
}

export function containersIn(pod: Pod): ServiceContainer[] {
  return (pod.spec?.containers ?? []).map(({ name }) => {
    const status = pod.status?.containerStatuses?.find((one) => one.name === name);
    const { exitCode, reason } = status?.state?.terminated ?? {};
    const { restartsMax } = composeOptionsOf(pod, name);
    const isLeft = restartsMax !== undefined && (exitCode === 0 || (status?.restartCount ?? 0) >= restartsMax);
    const hasEnded = ['Succeeded', 'Failed'].includes(pod.status?.phase ?? '');
    const isFinal = hasEnded || (isLeft && reason !== 'ContainerStatusUnknown' && reason !== 'LeaseLost');
    return { pod, service: name, status, exitCode: isFinal ? exitCode : undefined };
  });
}

/** Throws EngineError for an unknown service. Without the files, only the cluster knows their names. */
export async function checkServices(api: Api, deployed: Deployed): Promise<void> {
  if (deployed.files) return;
  const found = await containersOf(api, deployed);
  const unknown = deployed.services.find((name) => !found.some(({ service }) => service === name));
  if (unknown === undefined) return;
  throw new EngineError('Usage', `${deployed.project} has no service ${unknown} in namespace ${api.namespace}`);
}

/** Those of the named services, or of all. */
export async function containersOf(api: Api, { project, services }: Deployed): Promise<ServiceContainer[]> {
  const all = (await podsOf(api, project)).flatMap(containersIn);
  const named = all.filter(({ service }) => services.length === 0 || services.includes(service));
  return named.sort((a, b) => a.service.localeCompare(b.service) || a.pod.metadata.name.localeCompare(b.pod.metadata.name));
}
