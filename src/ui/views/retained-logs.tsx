/** The logs that nodes keep of a deleted pod, or of a workload's deleted pods. */
import { useState } from 'preact/hooks';
import {
  type RetainedList,
  type RetainedPod,
  type RetainedRun,
  type RetainedText,
  retainedLogsPath,
  retainedTextUrl,
} from '../../machinery/pods/retained-logs.ts';
import type { Kind } from '../client/kinds.ts';
import { usePolled } from '../client/polling.ts';
import { shortImage } from '../parts/images.ts';
import { plainText } from '../parts/plain-text.ts';
import { Ago } from '../parts/times.tsx';

/** Each refresh queries every node. */
const refreshMs = 15_000;
const podsMax = 20;
const tailLines = 500;
const podOwners = new Set(['Pod', 'Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob']);

export const hasRetainedLogs = ({ kind, namespaced }: Kind): boolean => namespaced && podOwners.has(kind);

export const subjectOf = ({ kind }: Kind, name: string): string => `${kind.toLowerCase()}/${name}`;

export function RetainedLogs({ kind, namespace, name }: { kind: Kind; namespace: string; name: string }) {
  const subject = subjectOf(kind, name);
  const { result, failure } = usePolled<RetainedList>(
    `${retainedLogsPath}?${new URLSearchParams({ namespace, of: subject })}`,
    refreshMs,
  );
  const { items = [], unreachable = [] } = result ?? {};

  return (
    <section aria-label="Deleted pods">
      <h2>Logs of deleted pods</h2>
      {failure && <p class="note">{failure}</p>}
      {unreachable.length > 0 && <p class="note">No response from {unreachable.join(', ')}.</p>}
      {result && items.length + unreachable.length === 0 && <p class="note">The nodes have none.</p>}
      {items
        .slice(0, podsMax)
        .flatMap((pod) => pod.runs.map((run) => <Run key={`${pod.uid}/${run.container}/${run.attempt}`} pod={pod} run={run} />))}
      {items.length > podsMax && (
        <p class="note">
          For older pods: kontiki logs {subject} -n {namespace} --list
        </p>
      )}
    </section>
  );
}

function Run({ pod, run }: { pod: RetainedPod; run: RetainedRun }) {
  const [isOpen, setOpen] = useState(false);
  const { result, failure } = usePolled<RetainedText>(isOpen ? retainedTextUrl(pod, run, { tailLines }) : undefined);

  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <Ago at={pod.deletedAt} /> {pod.name}/{run.container}{' '}
        <small class="image">
          {shortImage(run.image)}
          {run.exitCode !== undefined && `, exit code ${run.exitCode}`}
        </small>
      </summary>
      {failure && <p role="alert">{failure}</p>}
      {result && <pre class="log">{plainText(result.text) || 'The log is empty.'}</pre>}
    </details>
  );
}
