/** An object's actions. Forbidden ones are hidden. */
import { useState } from 'preact/hooks';
import { deleteQuestion, drainQuestion } from '../client/consequences.ts';
import { type Kind, nameOf } from '../client/kinds.ts';
import type { KubeObject } from '../client/live.ts';
import { type May, usePermissions } from '../client/permissions.ts';
import { isPaused, previousRevision, restart, revisionOf, rollBack } from '../client/revisions.ts';
import { begin } from '../client/tasks.ts';
import { cordon, drain, remove, rollOut, runNow, scale, suspend } from '../client/writes.ts';
import { type Action, ActionButtons } from '../parts/action-buttons.tsx';
import { VolumeMove } from './volume-move.tsx';

const restartable = new Set(['deployments', 'statefulsets', 'daemonsets']);
/** Other scalable kinds count their pods differently. */
const counted = new Set(['deployments.apps', 'statefulsets.apps', 'replicasets.apps', 'replicationcontrollers']);

export function Actions({ kind, object }: { kind: Kind; object: KubeObject }) {
  const may = usePermissions(object.metadata.namespace);
  const isScaled = kind.subresources.includes('scale') && may('patch', kind, { subresource: 'scale' });
  return (
    <div class="actions">
      {kind.resource === 'pods' && may('create', kind, { subresource: 'exec' }) && <Shells object={object} />}
      {isScaled && <Scale kind={kind} object={object} />}
      {kind.resource === 'persistentvolumeclaims' && <VolumeMove claim={object} />}
      <ActionButtons of={object.metadata.name} actions={actionsOf(kind, object, may)} />
    </div>
  );
}

function actionsOf(kind: Kind, object: KubeObject, may: May): Action[] {
  const { name } = object.metadata;
  const { resource } = kind;
  const changes = may('patch', kind, { name });
  const found: Action[] = [];
  if (restartable.has(resource) && changes) {
    found.push({
      name: 'Restart',
      // It is refused at once if it is paused.
      ...(!isPaused(object) && { question: `Start a rolling restart of ${name}?` }),
      run: async (report, signal) => {
        await restart(kind, object);
        return rollOut(kind, object, report, signal);
      },
    });
  }
  if (resource === 'deployments' && revisionOf(object) > 1 && changes) found.push(rollBackAction(kind, object));
  if ((resource === 'cronjobs' || resource === 'jobs') && changes) {
    const isSuspended = object.spec?.suspend === true;
    found.push({
      name: isSuspended ? 'Resume' : 'Suspend',
      // A suspended Job loses what its pods have done so far.
      ...(resource === 'jobs' &&
        !isSuspended && {
          question: `Suspend ${name}? Its pods are terminated, and start from the beginning when it is resumed.`,
        }),
      run: async () => {
        await suspend(kind, object, !isSuspended);
        return isSuspended ? 'Resumed.' : 'Suspended.';
      },
    });
  }
  if (resource === 'cronjobs' && may('create', { ...kind, resource: 'jobs' }))
    found.push({ name: 'Run now', run: () => runNow(object) });
  if (resource === 'nodes' && changes) {
    const isCordoned = object.spec?.unschedulable === true;
    found.push({
      name: isCordoned ? 'Uncordon' : 'Cordon',
      run: async () => {
        await cordon(kind, object, !isCordoned);
        return isCordoned ? 'Uncordoned: new pods can be scheduled on it.' : 'Cordoned: no new pods are scheduled on it.';
      },
    });
    if (may('create', { group: '', resource: 'pods' }, { subresource: 'eviction' })) {
      found.push({
        name: 'Drain',
        question: () => drainQuestion(object),
        run: (report, signal) => drain(kind, object, report, signal),
        isOurs: true,
      });
    }
  }
  if (may('delete', kind, { name })) {
    found.push({
      name: 'Delete',
      question: () => deleteQuestion(kind, object),
      run: (report, signal) => remove(kind, object, report, signal),
    });
  }
  return found;
}

/** It installs the revision that its question has named. */
function rollBackAction(kind: Kind, deployment: KubeObject): Action {
  let target: KubeObject | undefined;
  const question = async () => {
    target = await previousRevision(deployment);
    if (!target) return 'There is no previous revision.';
    const revisions = `from revision ${revisionOf(deployment)} to revision ${revisionOf(target)}`;
    return `Roll back ${deployment.metadata.name} ${revisions}? The History tab shows what has changed.`;
  };
  return {
    name: 'Roll back',
    ...(!isPaused(deployment) && { question }),
    run: async (report, signal) => {
      await rollBack(kind, deployment, target);
      return rollOut(kind, deployment, report, signal);
    },
  };
}

function Scale({ kind, object }: { kind: Kind; object: KubeObject }) {
  // Once the user types, a change by somebody else no longer replaces the number.
  const [typed, setTyped] = useState<string>();
  const value = typed ?? String(object.spec?.replicas ?? 1);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const to = Number(value);
    void begin(`Scale ${object.metadata.name}`, async (report, signal) => {
      await scale(kind, object, to);
      setTyped(undefined);
      return counted.has(nameOf(kind)) ? rollOut(kind, object, report, signal) : `Scaled to ${to}.`;
    });
  };
  return (
    <form onSubmit={submit}>
      <input
        name="replicas"
        type="number"
        min="0"
        required
        aria-label={`Replicas of ${kind.kind}`}
        value={value}
        onInput={(event) => setTyped(event.currentTarget.value)}
      />
      <button type="submit">Scale</button>
    </form>
  );
}

/** A shell for each running container. The terminal has its own page, with a looser style policy. */
function Shells({ object }: { object: KubeObject }) {
  const { name, namespace = '' } = object.metadata;
  const statuses = (object.status ?? {}) as Record<string, { name: string; state?: { running?: object } }[] | undefined>;
  const { containerStatuses = [], initContainerStatuses = [], ephemeralContainerStatuses = [] } = statuses;
  const running = [...containerStatuses, ...initContainerStatuses, ...ephemeralContainerStatuses].filter(
    ({ state }) => state?.running,
  );
  return (
    <>
      {running.map(({ name: container }) => (
        <a
          key={container}
          class="button"
          target="_blank"
          rel="noopener"
          href={`/ui/terminal?${new URLSearchParams({ namespace, pod: name, container })}`}
        >
          Shell{running.length > 1 && ` in ${container}`}
        </a>
      ))}
    </>
  );
}
