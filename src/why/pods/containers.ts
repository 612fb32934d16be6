/** Explains why a container is not running, and how to fix it. Pure. */

import { failedProbe } from '../../controllers/decision-records/failed-probe.ts';
import { formatReference, isImageError, parseReference } from '../../images/index.ts';
import type { Advice } from '../../machinery/diagnosis/advice.ts';
import { type Finding, findingOn } from '../../machinery/diagnosis/findings.ts';
import type { Container, ContainerStatus, Event, Pod } from '../../machinery/kinds/types.ts';
import { durationText, sinceText, withoutPeriod } from '../../machinery/values/words.ts';
import { exitText } from '../decision-text.ts';
import type { CauseCode } from '../explanation.ts';
import { findingCode, findingFix } from '../finding-fixes.ts';
import { copyFix, imageFix, type PullContext } from './images.ts';

/** Why a container is waiting, and the fix. `images`: the image names on its node. */
export function stuckContainer(
  { metadata, spec }: Pod,
  container: ContainerStatus,
  { events, images, unusedSecrets, nowMs }: Omit<PullContext, 'namespace'> & { images: readonly string[]; nowMs: number },
): { state: string; why: string; fix?: Advice; code?: CauseCode } {
  const { name, image, state } = container;
  const logs = `kubectl logs ${metadata.name} -c ${name} -n ${metadata.namespace}`;
  const { reason = '', message = '' } = state?.waiting ?? {};
  switch (reason) {
    case 'CrashLoopBackOff': {
      // A pod's Events are rate-limited, so the latest may be about an earlier, shorter back-off.
      const endMs = Date.parse(container.lastState?.terminated?.finishedAt ?? '');
      const current = events.filter(({ lastTimestamp }) => Date.parse(lastTimestamp ?? '') >= endMs);
      const delay = findingsOn(current, 'restart-delayed').find((one) => one.container === name);
      const next = delay ? `${durationText(delay.seconds)} after its last exit` : 'delayed';
      const why = `container ${restartText(container, events, nowMs)}; the next start is ${next}`;
      const inits = spec?.initContainers ?? [];
      const own = [...(spec?.containers ?? []), ...inits].find((each) => each.name === name);
      const wanted = inits.some((each) => each === own && each.restartPolicy !== 'Always') ? 'succeed' : 'keep running';
      return { state: reason, why, fix: crashFix(container, own, failedProbe(events, name), wanted, logs) };
    }
    case 'ErrImagePull':
    case 'ImagePullBackOff':
    case 'InvalidImageName':
    case 'ErrImageNeverPull': {
      const wanted = [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].find((each) => each.name === name);
      const context = { events, unusedSecrets, namespace: metadata.namespace ?? '' };
      const failures = findingsOn(events, 'image-not-pulled');
      const failure = failures.find((one) => one.image === wanted?.image);
      // A container also waits for the images of its pod's volumes.
      const [latest] = failures;
      const volume = latest && spec?.volumes?.find((each) => each.image?.reference === latest.image);
      if (volume) {
        const why = `the image ${latest.image} of volume ${volume.name} is not available: ${withoutPeriod(latest.why)}`;
        return { state: reason, why, ...imageFix(reason, latest, context) };
      }

      const why = withoutPeriod(failure?.why ?? message);
      const hasCopy = wanted?.imagePullPolicy === 'Always' && images.includes(fullName(wanted.image ?? ''));
      const fix = hasCopy && copyFix(failure);
      if (fix) {
        return {
          state: reason,
          why: `${spec?.nodeName} has the image ${wanted.image}, but container ${name} has imagePullPolicy Always and needs the registry: ${why}`,
          code: 'image-not-pulled',
          fix,
        };
      }
      return {
        state: reason,
        why: `the image ${image} of container ${name} is not available: ${why}`,
        ...imageFix(reason, failure, context),
        // Scripts read this code as: the node has the image.
        ...(hasCopy && { code: 'image-not-pulled' }),
      };
    }
    case 'ContainerCreating': {
      const event = warningOf(events);
      const why = event
        ? `container ${name} is not created yet: ${withoutPeriod(event.message ?? '')}`
        : `container ${name} is being created`;
      return {
        state: 'starting',
        why,
        code: event && findingCode(findingOn(event)),
        fix: event ? findingFix(findingOn(event), metadata.namespace ?? '') : 'wait until its node has created it',
      };
    }
    default: {
      const why = `container ${name} is waiting: ${[reason, withoutPeriod(message)].filter(Boolean).join(': ')}`;
      const fieldPaths = ['containers', 'initContainers', 'ephemeralContainers'].map((list) => `spec.${list}{${name}}`);
      const own = events.find(
        ({ type, involvedObject: { fieldPath = '' } }) => type === 'Warning' && fieldPaths.includes(fieldPath),
      );
      const failure = own && findingOn(own);
      return {
        state: reason || 'starting',
        why,
        code: findingCode(failure) ?? (reason === 'CreateContainerConfigError' ? 'setup-failed' : undefined),
        fix: findingFix(failure, metadata.namespace ?? ''),
      };
    }
  }
}

/** The name as nodes list it. An invalid name matches no list. */
function fullName(image: string): string {
  try {
    return formatReference(parseReference(image));
  } catch (error) {
    if (isImageError(error, 'InvalidImageName')) return image;
    throw error;
  }
}

/** From the status alone. The evidence on the node replaces it: see ../diagnosis. */
function crashFix(
  { name, lastState }: ContainerStatus,
  own: Container | undefined,
  probe: string | undefined,
  wanted: string,
  logs: string,
): string | undefined {
  const { exitCode, reason } = lastState?.terminated ?? {};
  if (reason === 'OOMKilled') {
    const limit = own?.resources?.limits?.memory;
    return limit ? `raise its memory limit of ${limit}, or make ${name} use less` : `make ${name} use less memory`;
  }
  if (reason === 'StartError') return undefined;
  if (probe) return `fix its ${probe} probe, or give the container more time (initialDelaySeconds, failureThreshold)`;
  if (exitCode === 0) return `keep the process in ${name} running (use a Job for a process that runs to completion)`;
  return `make the process in ${name} ${wanted}: ${logs} --previous shows its last output`;
}

/** `web has ended 3 times, last 5 s ago with exit code 1 after 2 s`. */
export function restartText(
  { name, restartCount, lastState, state }: ContainerStatus,
  events: readonly Event[],
  nowMs: number,
): string {
  const last = lastState?.terminated ?? state?.terminated;
  const times = restartCount === 1 ? 'once' : `${restartCount} times`;
  if (!last) return `${name} was restarted ${times}`;
  const { exitCode, reason, startedAt, finishedAt, message } = last;
  const seconds = (Date.parse(finishedAt ?? '') - Date.parse(startedAt ?? '')) / 1_000;
  const ran = Number.isNaN(seconds) ? '' : ` after ${durationText(seconds)}`;
  const probe = failedProbe(events, name);
  const failure = findingsOn(events, 'probe-failed').find((one) => one.probe === probe && one.container === name);
  const response = failure ? ` (${withoutPeriod(failure.answer)})` : '';
  const because = probe ? ` because its ${probe} probe failed${response}` : '';
  const detail = reason === 'StartError' && message ? `: ${withoutPeriod(message)}` : '';
  return `${name} was restarted ${times}; it last terminated ${sinceText(finishedAt, nowMs)} ago with ${exitText(exitCode, reason)}${ran}${because}${detail}`;
}

/** The latest first, like the events. */
function findingsOn<T extends Finding['type']>(events: readonly Event[], type: T): Extract<Finding, { type: T }>[] {
  const isOne = (one: Finding | undefined): one is Extract<Finding, { type: T }> => one?.type === type;
  return events.map(findingOn).filter(isOne);
}

/** The current warning. */
export function warningOf(events: readonly Event[]): Event | undefined {
  return events.find(({ type, reason }) => type === 'Warning' && reason !== 'FailedScheduling');
}
