/**
 * Lets projects share a namespace (docs/adr/0074-compose-projects.md). An object has its plain name, such as `db`, unless another
 * project had that name first. Then it is `wiki--db`, and stays so.
 */

import { createHash } from 'node:crypto';
import type { Deployment, KubeObject } from '../machinery/kinds/types.ts';
import { dnsAliasesAnnotation, dnsScopePrefix } from '../machinery/pods/compose-options.ts';
import { anonymousLabel, hostName, projectLabel, serviceLabel } from './names.ts';

/** `Service` stands for all DNS names, and for the workloads and policies that are named after them. */
export type NamedKind = 'Service' | 'PersistentVolumeClaim' | 'ConfigMap' | 'Secret' | 'Middleware';

const namedAfterService = ['Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'NetworkPolicy'];
/** A longer project name is shortened, since a StatefulSet's name has at most 52 characters. */
const prefixLengthMax = 20;

export class Naming {
  /** The DNS label below which the project's names come first. */
  readonly dnsScope: string;
  readonly #prefix: string;
  readonly #own: ReadonlySet<string>;
  readonly #taken: ReadonlySet<string>;
  readonly #objects: readonly KubeObject[];

  /** `deployed`: the objects of all projects in the namespace. */
  constructor(project: string, deployed: readonly KubeObject[]) {
    const isOwn = ({ metadata }: KubeObject) => metadata.labels?.[projectLabel] === project;
    const own = deployed.filter(isOwn);
    this.#own = new Set(own.flatMap(namesHeldBy));
    this.#taken = new Set(deployed.filter((object) => !isOwn(object)).flatMap(namesHeldBy));
    this.#objects = own;
    this.#prefix = prefixOf(project);
    this.dnsScope = `${dnsScopePrefix}${this.#prefix}`;
  }

  nameOf(kind: NamedKind, plain: string): string {
    return this.isPrefixed(kind, plain) ? this.#prefixed(plain) : plain;
  }

  isPrefixed(kind: NamedKind, plain: string): boolean {
    if (this.#own.has(`${kind}/${plain}`)) return false;
    const wasPrefixed = [this.#prefixed(plain), this.scoped(plain)].some((name) => this.#own.has(`${kind}/${name}`));
    return wasPrefixed || this.#taken.has(`${kind}/${plain}`);
  }

  /** Whether the service's deployed pods have this annotation. */
  hasPodAnnotation(service: string, key: string): boolean {
    const own = this.#objects.filter(({ metadata }) => metadata.labels?.[serviceLabel] === service);
    return own.some((object) => Object.hasOwn((object as Deployment).spec?.template?.metadata?.annotations ?? {}, key));
  }

  /** The alias by which only this project's pods resolve `name`. */
  scoped(name: string): string {
    return `${name}.${this.dnsScope}`;
  }

  /** No plain name has two dashes in a row. */
  #prefixed(plain: string): string {
    return `${this.#prefix}--${plain}`;
  }
}

function prefixOf(project: string): string {
  if (hostName(project) === project && project.length <= prefixLengthMax) return project;
  const hash = createHash('sha256').update(project).digest('hex').slice(0, 4);
  return hostName(`${project.slice(0, prefixLengthMax - 7)}-${hash}`);
}

/** As `KIND/NAME`. */
function namesHeldBy({ kind, metadata: { name, labels, annotations } }: KubeObject): string[] {
  if (namedAfterService.includes(kind)) return [`Service/${name}`];

  // The PVC is HOLDER-WORKLOAD-REPLICA. After `down`, only a workload of the same name finds the data again.
  const holder = labels?.[anonymousLabel];
  if (holder) return [`Service/${name.slice(holder.length + 1).replace(/-\d+$/, '')}`];

  const aliases = annotations?.[dnsAliasesAnnotation]?.split(',') ?? [];
  return [name, ...aliases].map((one) => `${kind}/${one}`);
}
