/** The context of every controller, and the informers that they share: one copy and one watch for each resource. */
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Credentials } from '../machinery/access/credentials.ts';
import type { Client } from '../machinery/client/client.ts';
import { EventRecorder } from '../machinery/client/events.ts';
import { Informer, type InformerOptions } from '../machinery/client/informer.ts';
import { LoopProgress } from '../machinery/client/loop-progress.ts';
import { SharedCopies } from '../machinery/client/shared-copies.ts';
import type { RecordDecision } from '../machinery/decisions.ts';
import type { ValidatingAdmissionPolicy } from '../machinery/kind-types.ts';
import type { NodeHealth } from '../machinery/node-health.ts';
import type { MovedTag } from '../machinery/pods/followed-images.ts';
import type { TaggedImage } from '../machinery/pods/tag-digests.ts';
import * as r from '../machinery/resources.ts';
import type { KubeObject } from '../machinery/types.ts';
import type { Relay } from '../protocols/csi/relayed-calls.ts';
import { SetAside } from './set-aside.ts';

export interface RequestedCertificate {
  commonName: string;
  organizations: string[];
  dnsNames: string[];
  ipAddresses: string[];
  emailAddresses: string[];
  uris: string[];
}

/** Signs certificates with the cluster's authority. */
export interface CertificateSigner {
  /** Common names that no certificate can have. */
  readonly reservedNames: readonly string[];
  /** Parses a request; undefined when it is malformed or not signed with its own key. */
  read(pem: string): Promise<RequestedCertificate | undefined>;
  /** Returns a PEM. `usages` as in CertificateSigningRequest. */
  sign(pem: string, options: { usages: readonly string[]; expirationSeconds?: number }): Promise<string>;
}

type MaybeLater<T> = T | Promise<T>;

/** Where a machine serves the API. */
export interface ApiAddress {
  ip: string;
  port: number;
  /** 'restarts': it leaves the service `kubernetes` itself, and comes back when it serves (src/cluster/membership/api-service.ts). */
  state?: 'lost' | 'restarts';
}

export interface ControllerOptions {
  /** The resources that a namespace can contain now; all their objects are deleted with it. */
  readonly namespacedResources: readonly r.Resource[];
  /** All resources whose objects can own others or be owned. */
  readonly ownableResources: readonly r.Resource[];
  readonly apiAddresses: () => MaybeLater<readonly ApiAddress[]>;
  /** Whether a node is a machine of this cluster; other nodes are judged by what their kubelet writes. Left out: all are. */
  readonly isMachine?: (nodeName: string) => MaybeLater<boolean>;
  /** What pods find in every namespace. Left out: it is not published. */
  readonly credentials?: Credentials;
  /** Calls `listener` when `credentials` has changed. Returns the function that stops it. Left out: it never changes. */
  readonly onCredentials?: (listener: () => void) => () => void;
  /** The addresses for services of type LoadBalancer. Left out or empty: those of the machines. */
  readonly balancerAddresses?: readonly string[];
  /** The cluster setting `volumes.trashRetention`. Left out: its default. */
  readonly trashRetention?: string | undefined;
  /** Signs CertificateSigningRequests. Left out: none are approved or signed. */
  readonly certificates?: CertificateSigner;
  /** Checks a policy's expressions against the kinds they match. Left out: no warnings. */
  readonly policyWarnings?: (policy: ValidatingAdmissionPolicy) => MaybeLater<readonly { fieldRef: string; warning: string }[]>;
  /**
   * Reads from extension API servers that serve a group of metrics; `path` begins after the version. Undefined when none serves the group.
   * Left out: there are none.
   */
  readonly extensionMetrics?: (asked: { group: string; path: string }) => MaybeLater<unknown>;
  /** Calls storage drivers on their machines. Left out: none can be called. */
  readonly callDriver?: Relay;
  /** The volumes of storage drivers that a machine uses now. StatusError when its agent does not answer. */
  readonly driverVolumesOn?: (nodeName: string) => Promise<readonly { driver: string; handle: string; begun: boolean }[]>;
  /**
   * The tags of a running pod's images that point to others by now, as its machine finds them in their registries with the pod's pull secrets.
   * StatusError. Left out: nobody can be asked.
   */
  readonly movedTags?: (pod: { node: string; namespace: string; name: string }) => Promise<readonly MovedTag[]>;
  /**
   * Asks a registry what an image's tag means, unless that is known, and keeps the answer. False when the registry does not tell. Left out: nobody
   * can be asked.
   */
  readonly keepTag?: (image: TaggedImage) => Promise<boolean>;
  /** The number of finished pods to keep; the oldest ones beyond it are removed. Default 12500. */
  readonly finishedPodsMax?: number;
  /** How long a pod may be bound to a missing node before it is removed. Default 20 s. */
  readonly missingNodeGraceMs?: number;
  /** How long the agent of a live machine may be silent before its node counts as lost. Default 10 s. */
  readonly agentSilenceMs?: number;
  /** How long a new leader waits for a machine's first heartbeat before its node counts as lost. Default 15 s. */
  readonly unheardNodeMs?: number;
}

export interface StartControllersOptions {
  readonly client: Client;
  readonly nodeHealth: NodeHealth;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The range of pods, for example 10.42.0.0/16; each node gets a /24. */
  readonly clusterCidr: string;
  readonly options: ControllerOptions;
  readonly record?: RecordDecision;
  /** Tracks what each loop works on. Left out: not tracked. */
  readonly progress?: LoopProgress;
  readonly setAside?: SetAside;
  /** The copies of objects that are shared with other control loops. Left out: none are. */
  readonly copies?: SharedCopies;
}

/** A control loop. It registers with the informers when it is created; `run` starts once they are filled. */
export interface Controller {
  readonly name: string;
  /** Resolves when the signal is aborted and the work in progress has ended. */
  run(signal: AbortSignal): Promise<void>;
}

/** There are many of these, often large, and few own anything or are owned. Reporting each new one took 8 % of its write. */
const seldomOwners = new Set(['configmaps', 'secrets']);

export type Followed = Pick<InformerOptions<KubeObject>, 'namespace' | 'fieldSelector' | 'ownershipOnly' | 'ownedOnly'>;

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
  readonly setAside: SetAside;
  readonly copies: SharedCopies;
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
    this.setAside = given.setAside ?? new SetAside([], given.client, given.clock);
    this.copies = given.copies ?? new SharedCopies();
    this.signal = signal;
  }

  /**
   * The shared informer for these objects of a resource, created on first use. It holds complete objects, so restrict it for kinds with
   * many objects.
   */
  informer<T extends KubeObject>(resource: r.Resource<T>, followed: Followed = {}): Informer<T> {
    const key = informerKey(resource, followed);
    const known = this.#informers.get(key);
    if (known) return known as unknown as Informer<T>;
    const { client, clock, random, logger, copies } = this;
    const informer = new Informer({ ...followed, client, resource, clock, random, logger, copies });
    this.#informers.set(key, informer as unknown as Informer<KubeObject>);
    return informer;
  }

  /** See ControllerOptions. A node with heartbeats is known to be a machine. */
  async isMachine(nodeName: string): Promise<boolean> {
    return this.nodeHealth.get(nodeName) !== undefined || ((await this.options.isMachine?.(nodeName)) ?? true);
  }

  /**
   * The shared informer for the owners and deletions of a resource's objects. It is the one with complete objects if another loop uses
   * that.
   */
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
  get namespaces() {
    return this.informer(r.namespaces);
  }

  recorder(component: string): EventRecorder {
    const { client, clock, logger, signal } = this;
    const recorder = new EventRecorder({ client, component, clock, logger, signal });
    this.#recorders.push(recorder);
    return recorder;
  }

  /** Starts all informers created so far. `synced` resolves when all are filled, `ended` when the signal has stopped them. */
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

function informerKey({ group, resource }: r.Resource, followed: Followed): string {
  const { namespace = '', fieldSelector = '', ownershipOnly = false, ownedOnly = false } = followed;
  return [group, resource, namespace, fieldSelector, ownershipOnly, ownedOnly].join('/');
}
