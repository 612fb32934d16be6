/** The controller context and its shared informers: one cache and one watch per resource. */

import type { Logger } from '../lib/logging/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Credentials } from '../machinery/access/credentials.ts';
import type { Client } from '../machinery/client/client.ts';
import { EventRecorder } from '../machinery/client/events.ts';
import { Informer, type InformerOptions } from '../machinery/client/informer.ts';
import { LoopProgress } from '../machinery/client/loop-progress.ts';
import { SharedInformerCaches } from '../machinery/client/shared-informer-caches.ts';
import type { RecordDecision } from '../machinery/diagnosis/decisions.ts';
import type { ValidatingAdmissionPolicy } from '../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { NodeHealth } from '../machinery/nodes/node-health.ts';
import type { MovedTag } from '../machinery/pods/image-digests.ts';
import type { StandbyImage, StandbyReport } from '../machinery/pods/standby-images.ts';
import type { TaggedImage } from '../machinery/pods/tag-digests.ts';
import type { DeletableResources } from '../machinery/resources/extension-resources.ts';
import * as r from '../machinery/resources/resources.ts';
import type { BuiltIn } from '../machinery/settings/built-ins.ts';
import type { Relay } from '../protocols/csi/relayed-calls.ts';
import { KeyQuarantine } from './key-quarantine.ts';

export interface RequestedCertificate {
  commonName: string;
  organizations: string[];
  dnsNames: string[];
  ipAddresses: string[];
  emailAddresses: string[];
  uris: string[];
}

/** Signs certificates with the cluster CA. */
export interface CertificateSigner {
  /** Common names that are never issued. */
  readonly reservedNames: readonly string[];
  /** Parses a request; undefined when it is malformed or not signed with its own key. */
  read(pem: string): Promise<RequestedCertificate | undefined>;
  /** Returns a PEM. `usages` as in CertificateSigningRequest; `request` tells who has requested it. */
  sign(
    pem: string,
    options: { usages: readonly string[]; expirationSeconds?: number; request?: { uid: string; username: string } },
  ): Promise<string>;
}

type MaybeLater<T> = T | Promise<T>;

/** A node's API endpoint. */
export interface ApiAddress {
  ip: string;
  port: number;
  /**
   * 'restarts': the node removes itself from the `kubernetes` Service, and rejoins once it serves
   * (src/cluster/membership/api-service.ts).
   */
  state?: 'lost' | 'restarts';
}

export interface ExtensionServers {
  deletableResources(): Promise<DeletableResources>;
  /** Rejects if no response arrives. */
  send(request: { method: string; path: string; body?: object | undefined }): Promise<{ code: number; text: string }>;
}

export interface ControllerOptions {
  /** The current namespaced resources; their objects are deleted with the namespace. */
  readonly namespacedResources: readonly r.Resource[];
  /** All resources whose objects can own others or be owned. */
  readonly ownableResources: readonly r.Resource[];
  readonly apiAddresses: () => MaybeLater<readonly ApiAddress[]>;
  /** Whether a Node is a member of this cluster; others are judged by their kubelet's writes. Default: all are. */
  readonly isMember?: (nodeName: string) => MaybeLater<boolean>;
  /** Published to pods in every namespace, unless omitted. */
  readonly credentials?: Credentials;
  /** Calls `listener` when `credentials` changes; returns an unsubscribe function. If omitted, they never change. */
  readonly onCredentials?: (listener: () => void) => () => void;
  /** Address pool for LoadBalancer Services. Omitted or empty: the nodes' addresses. */
  readonly balancerAddresses?: readonly string[];
  /** The cluster setting `volumes.trashRetention`; its default if omitted. */
  readonly trashRetention?: string | undefined;
  /** The cluster setting `backup.allVolumes`. */
  readonly backsUpAllVolumes?: boolean | undefined;
  /** The cluster setting `fencing.enabled`. Default: true. */
  readonly isFencingEnabled?: boolean | undefined;
  /** The cluster setting `builtIns.disable`. */
  readonly disabled?: readonly BuiltIn[] | undefined;
  /** Signs CertificateSigningRequests. If omitted, none are approved or signed. */
  readonly certificates?: CertificateSigner;
  /** Checks a policy's expressions against the kinds they match. If omitted, there are no warnings. */
  readonly policyWarnings?: (policy: ValidatingAdmissionPolicy) => MaybeLater<readonly { fieldRef: string; warning: string }[]>;
  /** Reads a metrics group from an extension API server; `path` starts after the version. Undefined if none serves it. */
  readonly extensionMetrics?: (request: { group: string; path: string }) => MaybeLater<unknown>;
  /** If omitted, there are no extension API servers. */
  readonly extensionServers?: ExtensionServers;
  /** Calls CSI drivers on their nodes. If omitted, none can be called. */
  readonly callDriver?: Relay;
  /** The CSI volumes in use on a node. Rejects with StatusError if its agent is unreachable. */
  readonly driverVolumesOn?: (nodeName: string) => Promise<readonly { driver: string; handle: string; begun: boolean }[]>;
  /**
   * A running pod's image tags that now point to other images, resolved by its node with the pod's pull secrets. Rejects with
   * StatusError.
   */
  readonly movedTags?: (pod: { node: string; namespace: string; name: string }) => Promise<readonly MovedTag[]>;
  /** Resolves an image tag at its registry, unless already known, and stores the result. False if it cannot be resolved. */
  readonly keepTag?: (image: TaggedImage) => Promise<boolean>;
  /** Gives a node its standby images. Rejects with StatusError if its agent is unreachable. */
  readonly keepImages?: (list: { node: string; images: readonly StandbyImage[] }) => Promise<StandbyReport>;
  /** How long a live node's agent may be silent before the Node counts as lost. Default 10 s. */
  readonly agentSilenceMs?: number;
  /** How long a new leader waits for a node's first heartbeat before it counts as lost. Default 15 s. */
  readonly unheardNodeMs?: number;
}

export interface StartControllersOptions {
  readonly client: Client;
  readonly nodeHealth: NodeHealth;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The pod CIDR, for example 10.42.0.0/16; each node gets a /24. */
  readonly clusterCidr: string;
  readonly options: ControllerOptions;
  readonly record?: RecordDecision;
  /** Tracks what each controller is working on. */
  readonly progress?: LoopProgress;
  readonly setAside?: KeyQuarantine;
  /** Informer caches shared with other controllers. */
  readonly caches?: SharedInformerCaches;
  /** Gets a function that writes the queued Events at once. */
  readonly onEventFlusher?: (flush: () => Promise<void>) => void;
}

/** An event that a plan wants recorded. */
export interface PlannedEvent {
  type: 'Normal' | 'Warning';
  reason: string;
  message: string;
}

/** A controller registers with informers on creation; `run` starts once they have synced. */
export interface Controller {
  readonly name: string;
  /** Its only informer, if it should not wait for the others. */
  readonly startsAfter?: Pick<Informer<KubeObject>, 'synced'>;
  /** Resolves when the signal is aborted and the work in progress has ended. */
  run(signal: AbortSignal): Promise<void>;
}

/** Numerous, large or often updated, and rarely owners or dependents. Reporting each new one cost 8 % of its write. */
const seldomOwners = new Set(['configmaps', 'secrets', 'leases']);

export type InformerScope = Pick<
  InformerOptions<KubeObject>,
  'namespace' | 'fieldSelector' | 'ownershipOnly' | 'outlineOnly' | 'ownedOnly'
>;

export class ControllerContext implements StartControllersOptions {
  readonly client: Client;
  readonly nodeHealth: NodeHealth;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly clusterCidr: string;
  readonly options: ControllerOptions;
  readonly record: RecordDecision;
  readonly progress: LoopProgress;
  readonly setAside: KeyQuarantine;
  readonly caches: SharedInformerCaches;
  readonly signal: AbortSignal;
  readonly #informers = new Map<string, Informer<KubeObject>>();
  readonly #recorders: EventRecorder[] = [];

  constructor(given: StartControllersOptions, signal: AbortSignal) {
    this.client = given.client;
    this.nodeHealth = given.nodeHealth;
    this.clock = given.clock;
    this.random = given.random;
    this.logger = given.logger;
    this.clusterCidr = given.clusterCidr;
    this.options = given.options;
    this.record = given.record ?? (() => undefined);
    this.progress = given.progress ?? new LoopProgress(given.clock);
    this.setAside = given.setAside ?? new KeyQuarantine([], given.client, given.clock);
    this.caches = given.caches ?? new SharedInformerCaches();
    this.signal = signal;
  }

  /** The shared informer for this scope, created on first use. It caches full objects, so narrow the scope for large kinds. */
  informer<T extends KubeObject>(resource: r.Resource<T>, scope: InformerScope = {}): Informer<T> {
    const key = informerKey(resource, scope);
    const known = this.#informers.get(key);
    if (known) return known as unknown as Informer<T>;
    const { client, clock, random, logger, caches } = this;
    const informer = new Informer({ ...scope, client, resource, clock, random, logger, caches });
    this.#informers.set(key, informer as unknown as Informer<KubeObject>);
    return informer;
  }

  isDisabled(builtIn: BuiltIn): boolean {
    return this.options.disabled?.includes(builtIn) ?? false;
  }

  /** See ControllerOptions. A node that sends heartbeats is a cluster member. */
  async isMember(nodeName: string): Promise<boolean> {
    return this.nodeHealth.get(nodeName) !== undefined || ((await this.options.isMember?.(nodeName)) ?? true);
  }

  /** The shared informer for a resource's owner references and deletions. Reuses the full informer if one is in use. */
  ownership(resource: r.Resource): Informer<KubeObject> {
    const complete = this.#informers.get(informerKey(resource, {}));
    if (complete) return complete;
    return this.informer(resource, { ownershipOnly: true, ...(seldomOwners.has(resource.resource) ? { ownedOnly: true } : {}) });
  }

  get pods() {
    return this.informer(r.pods);
  }
  get nodes() {
    return this.informer(r.nodes);
  }
  get services() {
    return this.informer(r.services);
  }
  get replicaSets() {
    return this.informer(r.replicaSets);
  }
  get deployments() {
    return this.informer(r.deployments);
  }
  /** CRDs, possibly without their schemas. */
  get definitions() {
    return this.informer(r.customResourceDefinitions, { outlineOnly: true });
  }
  get namespaces() {
    return this.informer(r.namespaces);
  }

  recorder(component: string): EventRecorder {
    const { client, clock, logger, signal } = this;
    const recorder = new EventRecorder({ client, component, clock, logger, signal }, this.#recorders[0]);
    this.#recorders.push(recorder);
    return recorder;
  }

  /** Starts all informers created so far. `synced` resolves after their initial lists, `ended` once the signal stops them. */
  startInformers(signal: AbortSignal): { synced: Promise<void>; ended: Promise<void> } {
    const informers = [...this.#informers.values()];
    const ended = Promise.all(informers.map((informer) => informer.start(signal))).then(() => undefined);
    const synced = Promise.all(informers.map((informer) => informer.synced(signal))).then(() => undefined);
    return { synced, ended };
  }

  async flushEvents(): Promise<void> {
    await Promise.all(this.#recorders.map((recorder) => recorder.flush()));
  }
}

function informerKey({ group, resource }: r.Resource, scope: InformerScope): string {
  const { namespace = '', fieldSelector = '', ownershipOnly = false, outlineOnly = false, ownedOnly = false } = scope;
  return [group, resource, namespace, fieldSelector, ownershipOnly, outlineOnly, ownedOnly].join('/');
}
