/** `kontiki logs TYPE/NAME`: the logs that nodes keep of deleted pods. */
import {
  type RetainedList,
  type RetainedPod,
  type RetainedRun,
  type RetainedText,
  retainedLogsPath,
  retainedTextUrl,
} from '../../machinery/pods/retained-logs.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { print, say, textTable, wantsJson } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';

export interface PodLogOptions extends AccessOptions {
  output?: string;
  tail?: string;
  list?: boolean;
  container?: string;
  deletedNamespace?: boolean;
}

export const defaultTail = '100';

/** Further pods are only counted. */
const podsShownMax = 5;

const shortNames = {
  pod: 'po',
  deployment: 'deploy',
  replicaset: 'rs',
  statefulset: 'sts',
  daemonset: 'ds',
  job: 'job',
  cronjob: 'cj',
};

/** A name alone is a pod's, as in `kubectl logs`. */
export function subjectOf(object: string): string {
  if (!object.includes('/')) return `pod/${object}`;
  const type = object.split(/[./]/)[0]!.toLowerCase();
  const [kind] = Object.entries(shortNames).find(([full, short]) => [full, `${full}s`, short].includes(type)) ?? [];
  if (!kind) throw usageError(`unknown type "${type}": use ${Object.keys(shortNames).join(', ')}`);
  return kind + object.slice(object.indexOf('/'));
}

export const queryOf = (values: Record<string, string | boolean | undefined>) =>
  new URLSearchParams(Object.entries(values).flatMap(([key, value]) => (value === undefined ? [] : [[key, String(value)]])));

export function showDeletedPodLogs(object: string | undefined, options: PodLogOptions): Promise<void> {
  const isJson = wantsJson(options);
  const subject = object === undefined ? '' : subjectOf(object);

  return withApi(options, async (api) => {
    const { namespace } = api;
    const { deletedNamespace } = options;
    const found = await api.request<RetainedList>(
      'GET',
      `${retainedLogsPath}?${queryOf({ namespace, of: subject, deletedNamespace })}`,
    );
    const { items, unreachable } = found;
    if (unreachable.length > 0) say(`warning: logs on unreachable nodes are missing: ${unreachable.join(', ')}`, stderr);
    if (options.list) return isJson ? print(found) : stdout.write(podTable(items));

    if (items.length === 0) {
      const fix = `--since 1d also shows pods that still exist${deletedNamespace ? '' : ', and --deleted-namespace an earlier namespace of this name'}`;
      throw commandFailed(`found no logs of deleted pods for ${subject} in namespace ${namespace}; ${fix}`);
    }
    if (items.length > podsShownMax) say(`showing the last ${podsShownMax} of ${items.length} pods; see --list`, stderr);

    const logs = await readLogs(api, items.slice(0, podsShownMax).reverse(), options);
    if (isJson) return print({ items: logs, unreachable });
    for (const log of logs) {
      const cut = log.truncated ? ', earlier lines omitted' : '';
      say(`==> ${log.pod}/${log.container} (${log.image}), run ${log.attempt + 1}, ${endOf(log)}${cut} <==`);
      if (log.text) process.stdout.write(log.text.replace(/\n?$/, '\n'));
    }
  });
}

async function readLogs(api: Api, pods: RetainedPod[], { container, tail = defaultTail, deletedNamespace }: PodLogOptions) {
  const logs: (RetainedRun & RetainedText & { pod: string })[] = [];
  for (const pod of pods) {
    for (const run of pod.runs.filter((each) => container === undefined || each.container === container)) {
      const text = await api.request<RetainedText>(
        'GET',
        retainedTextUrl(pod, run, { tailLines: Number(tail), deletedNamespace }),
      );
      logs.push({ pod: pod.name, ...run, ...text });
    }
  }
  if (logs.length > 0) return logs;

  const known = new Set(pods.flatMap(({ runs }) => runs.map((run) => run.container)));
  throw commandFailed(`no log of container "${container}": use ${[...known].join(', ')}`);
}

const endOf = ({ exitCode, reason }: RetainedRun) => (exitCode === undefined ? 'unknown' : `${reason}, exit code ${exitCode}`);

function podTable(pods: RetainedPod[]): string {
  const rows = pods.map(({ name, owners, node, deletedAt, runs }) => [
    name,
    owners.at(-1) ?? '<none>',
    node,
    deletedAt,
    endOf(runs.at(-1)!),
  ]);
  return textTable([['POD', 'WORKLOAD', 'NODE', 'DELETED', 'LAST EXIT'], ...rows]);
}
