/** Finds the container that a request names. StatusErrors have Kubernetes' messages. */

import { isEnding } from '../../host/linux/processes/process-identity.ts';
import { poll } from '../../lib/async/poll.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { Container } from '../../machinery/kinds/types.ts';
import { badRequest, notFound } from '../../machinery/values/status.ts';
import { containersOf } from '../pod-facts/pod-context.ts';
import type { ContainerRun } from '../pod-facts/record.ts';
import type { PodManager } from '../pods/pod-manager.ts';
import type { PodWorker } from '../pods/worker.ts';

export interface PodAddress {
  namespace: string;
  pod: string;
}

export interface ContainerAddress extends PodAddress {
  container: string;
}

/** With `uid`, a later pod of the same name does not count. */
export function findPod(manager: PodManager, { namespace, pod }: PodAddress, uid?: string | null): PodWorker {
  const worker = manager.find(namespace, pod);
  if (!worker || (uid && worker.pod().metadata.uid !== uid)) throw notFound({ group: '', resource: 'pods' }, pod);
  return worker;
}

export interface RunningContainer {
  worker: PodWorker;
  container: Container;
  run: ContainerRun;
  /** What the runtime needs to run a command in it. */
  target: { id: string; bundle: string };
}

export interface AttachTarget extends RunningContainer {
  /** Set if the container waits for its first client. Resolves when it has started or failed to. False: another client came first. */
  start?: () => Promise<boolean>;
}

const startPollMs = 20;

/** 400 when the pod does not have the container, or it is not running. */
export const findRunning = (manager: PodManager, address: ContainerAddress): RunningContainer =>
  findInState(manager, address, 'running');

/** Like `findRunning`, but a client with input also finds a container that waits for it. */
export function findAttachable(manager: PodManager, address: ContainerAddress, { stdin }: { stdin: boolean }): AttachTarget {
  const { waits } = findPod(manager, address).runs();
  if (!stdin || !waits.awaitsClient(address.container)) return findRunning(manager, address);

  const found = findInState(manager, address, 'creating');
  const { worker, run } = found;
  const start = async () => {
    const isFirst = waits.clientAttached(address.container);
    const isOver = () => run.state !== 'creating' || run !== worker.record.containers[address.container]?.current;
    await poll({ clock: systemClock, intervalMs: startPollMs }, isOver);
    return isFirst;
  };
  return { ...found, start };
}

function findInState(manager: PodManager, address: ContainerAddress, state: ContainerRun['state']): RunningContainer {
  const worker = findPod(manager, address);
  const container = containersOf(worker.pod()).find(({ name }) => name === address.container);
  if (!container) throw badRequest(`container ${address.container} is not valid for pod ${address.pod}`);
  const run = worker.record.containers[container.name]?.current;
  if (run?.state !== state) throw badRequest(`container not found ("${address.container}")`);
  return { worker, container, run, target: { id: run.id, bundle: worker.paths.bundle(container.name, run.attempt) } };
}

/** Whether the run has ended or is about to, which its record shows only later. A process in a virtual machine has no identity here. */
export const isRunEnding = ({ state, pid, pidStart }: ContainerRun): boolean =>
  state === 'exited' || Boolean(pid && pidStart && isEnding({ pid, start: pidStart }));
