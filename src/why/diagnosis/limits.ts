/** The limits that a running pod has hit, by the counters of its node. */
import { remedy } from '../../machinery/diagnosis/advice.ts';
import type { ContainerCounters, FullVolume, PodCounters } from '../../machinery/diagnosis/counters.ts';
import type { Container, Pod } from '../../machinery/kinds/types.ts';
import { amountText, counted } from '../../machinery/values/words.ts';
import { claimNameOf } from '../../machinery/volumes/pod-claims.ts';
import { type Cause, cause, type Diagnosis, joinDiagnoses } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { flapsMin, readinessFindings } from './readiness.ts';
import { isData, strayDataFindings } from './stray-data.ts';
import { allContainers } from './subject.ts';

/** A period takes 100 ms. Short bursts are throttled under most limits. */
const throttling = { cause: { periods: 100, share: 0.5 }, note: { periods: 10, share: 0.25 } };
/** Not every host and CSI driver can expand a mounted volume. */
const expansionFix = 'expand the PVC (spec.resources.requests.storage), and if it does not grow, stop all its pods until it has';

/** False if `limitFindings` would find no cause, so that the pod need not be read. */
export function hasHitLimit({ fullVolumes, pidLimit, containers, strayData = [] }: PodCounters): boolean {
  const isHit = ({ oomKills, cpuPeriods, readinessLosses }: ContainerCounters) =>
    oomKills.recent > 0 || cpuPeriods.throttled >= throttling.cause.periods || readinessLosses >= flapsMin;
  return fullVolumes.length > 0 || pidLimit !== undefined || containers.some(isHit) || strayData.some(isData);
}

export async function limitFindings(pod: Pod, sources: Sources): Promise<Diagnosis> {
  const counters = await sources.nodeEvidence.podCounters(pod);
  if (typeof counters === 'string') return { health: 'unknown', unchecked: [`limits and volume space (${counters})`] };
  if (!counters) return {};

  const causes = counters.fullVolumes.map((volume) => fullVolumeCause(pod, volume));
  if (counters.pidLimit) causes.push(pidLimitCause(`it has reached the limit of ${counters.pidLimit} processes and threads`));

  const isThrottled = counters.containers.some(({ cpuPeriods }) => cpuPeriods.throttled >= throttling.cause.periods);
  const isServer = isThrottled && (await serves(pod, sources));
  const ofContainers = allContainers(pod).flatMap((container) => {
    const own = counters.containers.find(({ name }) => name === container.name);
    return own ? [oomKills(pod, container, own), cpuThrottling(pod, container, own, isServer)] : [];
  });
  const ofProbes = await Promise.all(counters.containers.map((own) => readinessFindings(pod, own, sources)));
  const ofStrayData = await strayDataFindings(pod, counters.strayData ?? [], sources);
  return joinDiagnoses([{ causes }, ...ofContainers, ...ofProbes, ofStrayData]);
}

export const pidLimitCause = (why: string): Cause =>
  cause('pid-limit', why, "make it start fewer or reap those that have ended, or have the node's PID limit for pods raised");

export const shmCause = cause(
  'volume-full',
  '/dev/shm is full',
  remedy('enlarge-shm', 'mount an emptyDir with medium: Memory at /dev/shm'),
);

export function fullVolumeCause(pod: Pod, { name, capacityBytes, lacks, isDiskFull }: FullVolume): Cause {
  const volume = pod.spec?.volumes?.find((one) => one.name === name);
  if (!volume) return shmCause;

  const claim = claimNameOf(pod, volume);
  const what = claim ? `PVC ${claim}` : `the volume ${name}`;
  if (isDiskFull) {
    const node = pod.spec?.nodeName;
    const free = `free space on the node (kontiki why node/${node} names the largest users)`;
    const move = `move the volume: kontiki volume move ${claim} -n ${pod.metadata.namespace} --to NODE`;
    return cause('volume-full', `${what} cannot grow, because the disk of ${node} is full`, `${free}, or ${move}`);
  }

  const state = lacks === 'inodes' ? 'has no free inodes' : `is full (${amountText('memory', capacityBytes)})`;
  const fix = `delete files in it, or ${claim ? expansionFix : 'raise its sizeLimit'}`;
  return cause('volume-full', `${what} ${state}`, claim ? remedy('expand-claim', fix, { name: claim }) : fix);
}

/** Such a limit is not in the user's manifest. */
const defaultedText = ({ metadata }: Pod) =>
  metadata.annotations?.['kubernetes.io/limit-ranger'] ? '; a LimitRange has set default resources for this pod' : '';

/** `victim`: what was killed. */
export function memoryCause(pod: Pod, { name, resources, volumeMounts = [] }: Container, victim: string): Cause {
  const limit = resources?.limits?.memory;
  const fix = limit
    ? remedy('raise-memory-limit', `raise its memory limit of ${limit}, or make ${name} use less`)
    : `make ${name} use less memory`;

  const tmpfs = pod.spec?.volumes?.find(
    (one) => one.emptyDir?.medium === 'Memory' && volumeMounts.some((mount) => mount.name === one.name),
  );
  const files = tmpfs ? `; the files in its volume ${tmpfs.name} count as memory` : '';
  return cause('out-of-memory', `the kernel killed ${victim} for lack of memory${files}${defaultedText(pod)}`, fix);
}

function oomKills(pod: Pod, container: Container, { name, oomKills: { recent, total } }: ContainerCounters): Diagnosis {
  if (total === 0) return {};
  const found = memoryCause(
    pod,
    container,
    `${counted(recent || total, 'child process', 'child processes')} of container ${name}`,
  );
  // The program may or may not have replaced them.
  return recent > 0 ? { causes: [found] } : { notes: [`earlier, ${found.why}`] };
}

/** Whether clients may wait for the pod. Jobs and workers use whatever CPU they are given. */
async function serves(pod: Pod, sources: Sources): Promise<boolean> {
  if (pod.spec?.restartPolicy !== 'Always') return false;
  const declaresPort = pod.spec.containers.some(({ ports }) => ports?.length);
  return declaresPort || Boolean((await sources.nodeEvidence.listeners(pod, sources.recentListeners))?.length);
}

function cpuThrottling(
  pod: Pod,
  { resources }: Container,
  { name, cpuPeriods }: ContainerCounters,
  isServer: boolean,
): Diagnosis {
  const share = cpuPeriods.throttled / cpuPeriods.all;
  const reaches = (least: typeof throttling.note) => cpuPeriods.throttled >= least.periods && share >= least.share;
  if (!reaches(throttling.note)) return {};

  const limit = resources?.limits?.cpu ?? pod.spec?.resources?.limits?.cpu;
  const why = `its CPU limit of ${limit} throttles container ${name} in ${Math.round(share * 100)} % of the periods in which it runs${defaultedText(pod)}`;
  return isServer && reaches(throttling.cause)
    ? { causes: [cause('cpu-throttled', why, remedy('remove-cpu-limit', 'raise or remove its CPU limit'))] }
    : { notes: [why] };
}
