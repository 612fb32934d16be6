/** Watches the snapshot kinds, whose CRDs may be installed or removed at any time. */
import { type Change, Informer } from '../../machinery/client/informer.ts';
import { isEstablished } from '../../machinery/custom/definition.ts';
import * as r from '../../machinery/resources.ts';
import type { KubeObject } from '../../machinery/types.ts';
import * as s from '../../machinery/volumes/snapshots.ts';
import type { ControllerContext } from '../context.ts';

const kinds: readonly r.Resource[] = [s.volumeSnapshots, s.volumeSnapshotContents, s.volumeSnapshotClasses];

export class SnapshotKinds {
  readonly #context: ControllerContext;
  readonly #definitions;
  readonly #followed = new Map<string, Informer<KubeObject>>();
  readonly #listeners: ((kind: r.Resource, object: KubeObject) => void)[] = [];
  /** Called on the next CRD change, and on stop. At most one per kind. */
  readonly #waiting: (() => void)[] = [];

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#definitions = context.informer(r.customResourceDefinitions);
    this.#definitions.onChange(() => this.#wake());
  }

  /** The listener is called for each added or changed object, and for all objects when a kind appears. */
  onChange(listener: (kind: r.Resource, object: KubeObject) => void): void {
    this.#listeners.push(listener);
  }

  start(signal: AbortSignal): void {
    signal.addEventListener('abort', () => this.#wake(), { once: true });
    for (const kind of kinds) void this.#follow(kind, signal);
  }

  /** All three kinds exist and have synced. Without its content, a snapshot looks as if it was never taken. */
  get known(): boolean {
    return kinds.every(({ resource }) => this.#followed.get(resource)?.isSynced);
  }

  all<T extends KubeObject>({ resource }: r.Resource<T>): T[] {
    return (this.#followed.get(resource)?.list() ?? []) as T[];
  }

  get<T extends KubeObject>({ resource }: r.Resource<T>, namespace: string | undefined, name: string): T | undefined {
    return this.#followed.get(resource)?.get(namespace, name) as T | undefined;
  }

  #isDefined({ resource, group }: r.Resource): boolean {
    const definition = this.#definitions.get(undefined, `${resource}.${group}`);
    return definition !== undefined && isEstablished(definition);
  }

  #tell(kind: r.Resource, { object }: Pick<Change<KubeObject>, 'object'>): void {
    for (const listener of this.#listeners) listener(kind, object);
  }

  #wake(): void {
    for (const look of this.#waiting.splice(0)) look();
  }

  async #until(condition: () => boolean, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !condition()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  async #follow(kind: r.Resource, signal: AbortSignal): Promise<void> {
    const { client, clock, random, logger } = this.#context;
    while (!signal.aborted) {
      await this.#until(() => this.#isDefined(kind), signal);
      if (signal.aborted) return;
      const stop = new AbortController();
      const informer = new Informer<KubeObject>({ client, resource: kind, clock, random, logger });
      informer.onChange((change) => this.#tell(kind, change));
      const both = AbortSignal.any([signal, stop.signal]);
      const ended = informer.start(both);
      this.#followed.set(kind.resource, informer);
      const tellAll = () => {
        for (const each of kinds) for (const object of this.all(each)) this.#tell(each, { object });
      };
      await informer.synced(both).then(tellAll, () => undefined);
      await this.#until(() => !this.#isDefined(kind), signal);
      this.#followed.delete(kind.resource);
      stop.abort(new Error('the CRD was deleted'));
      await ended;
    }
  }
}
