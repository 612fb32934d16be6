/** Admits a new pod. Besides the local checks, it reads the Node as the scheduler sees it, and preempts other pods. */
import { abortable } from '../../../lib/async/deferred.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { Node, Pod } from '../../../machinery/kinds/types.ts';
import type { PortHolder } from '../../../machinery/network/host-ports.ts';
import { nodes } from '../../../machinery/resources/resources.ts';
import type { HostPorts } from '../../../network/index.ts';
import type { AgentOptions } from '../../agent-options.ts';
import type { DeviceManager } from '../../devices/device-manager.ts';
import { isCritical } from '../../eviction/rank.ts';
import type { PressureCondition } from '../../eviction/types.ts';
import type { Ledger, Shortage } from '../../pod-facts/ledger.ts';
import type { PodRecord } from '../../pod-facts/record.ts';
import type { PodRuntime } from '../../runtime/types.ts';
import { admit } from './admission.ts';
import type { Refusal } from './refusal.ts';

/** The kubelet's reason for what the scheduler could not foresee. */
const unexpected = 'UnexpectedAdmissionError';

export interface AdmissionParts {
  options: Pick<AgentOptions, 'allowedUnsafeSysctls' | 'nodeName'>;
  client: Client;
  ledger: Ledger;
  hostPorts: HostPorts;
  /** See AdmissionContext. */
  portHolderOf?(pod: Pod): PortHolder | undefined;
  userNamespaces: { refusal(pod: Pod): Promise<Refusal | undefined> };
  devices: Pick<DeviceManager, 'admit'>;
  runtime: Pick<PodRuntime, 'refusal'>;
  /** This node's Node as last seen. */
  node(): Pick<Node, 'metadata' | 'spec'>;
  /** The node's huge pages and extended resources. */
  scalars(): Readonly<Record<string, number>>;
  pressure(): ReadonlySet<PressureCondition>;
  /** Evicts other pods for a critical one. Returns the reason if that is impossible. */
  preempt(pod: Pod, shortage: Shortage, signal: AbortSignal): Promise<string | undefined>;
}

export interface Newcomer {
  /** The latest version from the API. */
  pod(): Pod;
  /** Receives the pod's devices. */
  record: PodRecord;
  isStatic: boolean;
  /** Cancels the current operation. */
  signal(): AbortSignal;
}

/**
 * Reserves the pod's resources, or returns the rejection, which is final. Waits for terminating pods whose resources the
 * scheduler has already reassigned, as after a force deletion. Preempts other pods for a critical one.
 */
export async function admitPod(newcomer: Newcomer, parts: AdmissionParts): Promise<Refusal | undefined> {
  const { pod, signal } = newcomer;
  const unsupported = parts.runtime.refusal(pod());
  if (unsupported) return { reason: 'UnsupportedOption', message: unsupported };
  const unable = await parts.userNamespaces.refusal(pod());
  if (unable) return unable;
  for (;;) {
    const refusal = (await reserve(newcomer, parts)) ?? (await takeDevices(newcomer, parts));
    const isTaken = refusal?.shortage || refusal?.reason === 'NodePorts' || refusal?.reason === unexpected;
    const release = isTaken ? parts.ledger.nextRelease() : undefined;
    if (release) {
      await abortable(release, signal());
      continue;
    }
    if (!refusal?.shortage || !isCritical(pod())) return refusal;
    const failure = await parts.preempt(pod(), refusal.shortage, signal());
    if (failure === undefined) continue;
    const message = `Unexpected error while attempting to recover from admission failure: ${failure}`;
    return { reason: unexpected, message };
  }
}

async function takeDevices({ pod, record, signal }: Newcomer, parts: AdmissionParts): Promise<Refusal | undefined> {
  const lack = await parts.devices.admit(pod(), record, signal());
  if (lack === undefined) return undefined;
  const uid = pod().metadata.uid!;
  parts.hostPorts.drop(uid);
  parts.ledger.release(uid);
  return { reason: unexpected, message: `Allocate failed due to ${lack}, which is unexpected` };
}

async function reserve({ pod, isStatic, signal }: Newcomer, parts: AdmissionParts): Promise<Refusal | undefined> {
  const { options, client, ledger, hostPorts } = parts;
  const context = {
    node: parts.node(),
    ledger,
    hostPorts,
    ...(parts.portHolderOf && { holderOf: parts.portHolderOf }),
    pressure: parts.pressure(),
    scalars: parts.scalars(),
    sysctls: options.allowedUnsafeSysctls ?? [],
    isStatic,
  };
  const refusal = admit(pod(), context);
  if (isStatic || !['NodeAffinity', 'TaintToleration'].includes(refusal?.reason ?? '')) return refusal;
  // The scheduler may know labels and taints that have not arrived here yet.
  return admit(pod(), { ...context, node: await client.get(nodes, options.nodeName, { signal: signal() }) });
}
