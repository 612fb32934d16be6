/** Finds the new pods that would be scheduled but fail to start. */

import { errorMessage } from '../lib/errors.ts';
import type { Client } from '../machinery/client/client.ts';
import type { PersistentVolumeClaim } from '../machinery/kinds/kind-types.ts';
import type { ConfigMap, KubeObject, Node, Pod, PodSpec } from '../machinery/kinds/types.ts';
import { storageClassOf } from '../machinery/objects/storage-classes.ts';
import { forbiddenSysctl } from '../machinery/pods/sysctls.ts';
import * as r from '../machinery/resources/resources.ts';
import { quantityValue } from '../machinery/values/quantity.ts';
import { ifFound } from '../machinery/values/status.ts';
import { counted } from '../machinery/values/words.ts';
import { localProvisioner } from '../machinery/volumes/local.ts';
import { claimNamesOf } from '../machinery/volumes/pod-claims.ts';
import type { Outcome } from '../scheduler/trial.ts';
import type { PodOutcome } from './what-if-response.ts';

export interface StartOptions {
  /** The unsafe sysctls that a node's configuration allows. Default: none. */
  readonly allowedSysctls?: (node: string) => Promise<readonly string[]>;
}

interface StartRequest extends StartOptions {
  /** The new pods, and their PVCs that `client` does not have. */
  pods: readonly Pod[];
  claims?: readonly PersistentVolumeClaim[];
  nodes: readonly Node[];
  client: Client;
  signal: AbortSignal;
}

export interface Started {
  /** The outcome without the pods that would not start. */
  outcome: Outcome;
  effects: string[];
  fates: PodOutcome[];
}

export async function checkStarts(outcome: Outcome, request: StartRequest): Promise<Started> {
  const checks = new Checks(request);
  const isNew = new Set(request.pods);
  const moved: Outcome['moved'] = [];
  const podOutcomes: PodOutcome[] = [];
  for (const move of outcome.moved) {
    const why = isNew.has(move.pod) ? await checks.problemOf(move.pod, move.node) : undefined;
    if (why) podOutcomes.push({ pod: `${move.pod.metadata.namespace}/${move.pod.metadata.name}`, fate: 'waits', why });
    else moved.push(move);
  }
  const effects = [...Map.groupBy(podOutcomes, ({ why }) => why)].map(
    ([why, { length }]) => `${counted(length, 'new pod')} would not start: ${why}`,
  );
  return { outcome: { ...outcome, moved }, effects, fates: podOutcomes };
}

/** A ConfigMap or Secret without which a pod does not start, and the keys that it must have. */
interface Requirement {
  resource: r.Resource;
  name: string;
  keys: string[];
}

interface Reference {
  name?: string | undefined;
  optional?: boolean;
  key?: string;
  items?: { key: string }[];
}

function requirementsOf({ volumes = [], initContainers = [], containers }: PodSpec): Requirement[] {
  const of = (resource: r.Resource, reference: Reference | undefined): Requirement[] => {
    const { name, optional, key, items = [] } = reference ?? {};
    return name && !optional ? [{ resource, name, keys: key ? [key] : items.map((item) => item.key) }] : [];
  };
  const both = (configMap: Reference | undefined, secret: Reference | undefined) => [
    ...of(r.configMaps, configMap),
    ...of(r.secrets, secret),
  ];
  return [
    ...volumes.flatMap(({ configMap, secret, projected }) => [
      ...both(configMap, secret && { ...secret, name: secret.secretName }),
      ...(projected?.sources ?? []).flatMap((source) => both(source.configMap, source.secret)),
    ]),
    ...[...initContainers, ...containers].flatMap(({ envFrom = [], env = [] }) => [
      ...envFrom.flatMap((source) => both(source.configMapRef, source.secretRef)),
      ...env.flatMap(({ valueFrom }) => both(valueFrom?.configMapKeyRef, valueFrom?.secretKeyRef)),
    ]),
    // A controller writes this one into each new namespace.
  ].filter(({ name }) => name !== 'kube-root-ca.crt');
}

class Checks {
  readonly #request: StartRequest;
  /** Replicas need the same objects and nodes. */
  readonly #responses = new Map<string, Promise<unknown>>();

  constructor(request: StartRequest) {
    this.#request = request;
  }

  async problemOf(pod: Pod, node: string): Promise<string | undefined> {
    const spec = pod.spec as PodSpec;
    return (await this.#sysctl(pod, node)) ?? (await this.#claims(pod)) ?? this.#objects(spec, pod.metadata.namespace ?? '');
  }

  async #sysctl(pod: Pod, node: string): Promise<string | undefined> {
    if (!forbiddenSysctl(pod, [])) return undefined;
    try {
      const allowed = await this.#once(`node ${node}`, async () => this.#request.allowedSysctls?.(node));
      const problem = forbiddenSysctl(pod, allowed ?? []);
      return problem && `node ${node} forbids a sysctl (see agent.allowedUnsafeSysctls): ${problem}`;
    } catch (error) {
      return `it has an unsafe sysctl, and it is unknown whether its node allows that: ${errorMessage(error)}`;
    }
  }

  /** Volumes of the built-in classes are files on the disk of a node's data directory. */
  async #claims(pod: Pod): Promise<string | undefined> {
    const { nodes, claims = [] } = this.#request;
    const { namespace = '' } = pod.metadata;
    const largest = Math.max(0, ...nodes.map(({ status }) => quantityValue(status?.allocatable?.['ephemeral-storage'] ?? '0')));
    const gibibytes = Math.floor(largest / 2 ** 30);
    for (const name of largest > 0 ? claimNamesOf(pod) : []) {
      const claim =
        claims.find(({ metadata }) => metadata.name === name) ?? (await this.#get(r.persistentVolumeClaims, name, namespace));
      const size = claim?.spec?.resources?.requests?.storage ?? '0';
      if (!claim || claim.spec?.volumeName || quantityValue(size) <= largest) continue;
      const className = storageClassOf(claim);
      if (className && (await this.#get(r.storageClasses, className))?.provisioner === localProvisioner)
        return `PVC ${namespace}/${name} requests ${size}, but the largest disk of a node has ${gibibytes}Gi for volumes`;
    }
    return undefined;
  }

  async #objects(spec: PodSpec, namespace: string): Promise<string | undefined> {
    for (const { resource, name, keys } of requirementsOf(spec)) {
      const found = (await this.#get(resource, name, namespace)) as ConfigMap | undefined;
      const shown = `${resource.kind} ${namespace}/${name}`;
      if (!found) return `${shown} does not exist`;
      const missing = keys.find((key) => !Object.hasOwn({ ...found.data, ...found.binaryData }, key));
      if (missing !== undefined) return `${shown} has no key ${missing}`;
    }
    return undefined;
  }

  #get<T extends KubeObject>(resource: r.Resource<T>, name: string, namespace?: string): Promise<T | undefined> {
    const { client, signal } = this.#request;
    const get = () => ifFound(client.get(resource, name, { ...(namespace && { namespace }), signal }));
    return this.#once(`${resource.kind} ${namespace}/${name}`, get);
  }

  #once<T>(key: string, request: () => Promise<T>): Promise<T> {
    return this.#responses.getOrInsertComputed(key, () => request()) as Promise<T>;
  }
}
