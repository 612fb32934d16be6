/** Why a workload is not ready. A part that cannot be read is named, and does not hide the others. */

import type { Readable } from 'node:stream';
import { json, text } from 'node:stream/consumers';
import type { ServiceContainer } from '../../compose-engine/project/containers.ts';
import { failingContainers } from '../../compose-engine/rollout/readiness.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { Api } from '../client/api-access.ts';

const logLines = 20;
/** The rollback waits for the diagnosis, so a slower part is left out. */
const responseMsMax = 15_000;

export interface Diagnosis {
  text: string;
  causes?: unknown[];
  /** Set if a container has run, and was examined. */
  checked?: string[];
  /** The container whose log `text` includes. */
  log?: { pod: string; container: string };
}

/** The response of `kontiki why`. `subject` is such as `deployment/web`. */
export async function diagnosisOf(api: Api, subject: string): Promise<Diagnosis> {
  try {
    const query = new URLSearchParams({ of: subject, namespace: api.namespace });
    const response = await api.stream('GET', `/kontiki/why?${query}`, undefined, AbortSignal.timeout(responseMsMax));
    return (await json(response)) as Diagnosis;
  } catch (error) {
    return { text: `cannot diagnose ${subject}: ${errorMessage(error)}\n` };
  }
}

/** Where `why` knows no cause, the log speaks for itself. */
export async function explanationOf(api: Api, workload: string, service: string, pods: readonly Pod[]): Promise<string> {
  const { text, log, causes = [], checked } = await diagnosisOf(api, workload);
  const failing = failingContainers(pods, service);
  const isShown = causes.length > 0 || !checked || failing.length === 0;

  const parts = isShown ? [text] : [];
  for (const one of failing)
    if (!isShown || log?.pod !== one.pod.metadata.name || log.container !== one.service) parts.push(await lastLinesOf(api, one));
  return parts.map((part) => `\n${part}`).join('');
}

export const logStream = (api: Api, pod: Pod, query: Record<string, string>, signal: AbortSignal): Promise<Readable> =>
  api.stream(
    'GET',
    `/api/v1/namespaces/${api.namespace}/pods/${pod.metadata.name}/log?${new URLSearchParams(query)}`,
    undefined,
    signal,
  );

/** The end of the log. For a container that has just restarted, that of the run that failed. */
async function lastLinesOf(api: Api, { pod, service, status }: ServiceContainer): Promise<string> {
  const previous = Boolean(status?.state?.running && status.lastState?.terminated);
  const query = { container: service, tailLines: `${logLines}`, previous: `${previous}` };
  try {
    const log = (await text(await logStream(api, pod, query, AbortSignal.timeout(responseMsMax)))).trimEnd();
    if (!log) return `the log of ${pod.metadata.name} is empty\n`;
    return `the log of ${pod.metadata.name} ends with:\n${log.replace(/^/gm, `${service} | `)}\n`;
  } catch (error) {
    return `cannot read the log of ${pod.metadata.name}: ${errorMessage(error)}\n`;
  }
}
