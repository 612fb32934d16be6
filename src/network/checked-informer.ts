/** An informer whose readers see only checked objects. The cache keeps the originals, which a watch's deltas refer to. */
import { type Change, type IndexValues, Informer, type InformerOptions } from '../machinery/client/informer.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { Checked } from '../machinery/network-checks/values.ts';

export class CheckedInformer<T extends KubeObject> extends Informer<T> {
  readonly #checked: (object: T) => T;

  constructor(options: InformerOptions<T>, check: (object: T) => Checked<T>) {
    super(options);
    this.#checked = (object) => check(object).object;
  }

  override get(namespace: string | undefined, name: string): T | undefined {
    const object = super.get(namespace, name);
    return object && this.#checked(object);
  }

  override list(namespace?: string): T[] {
    return super.list(namespace).map(this.#checked);
  }

  override onChange(listener: (change: Change<T>) => void): void {
    super.onChange(({ type, object, previous }) =>
      listener({ type, object: this.#checked(object), ...(previous && { previous: this.#checked(previous) }) }),
    );
  }

  override addIndex(name: string, values: IndexValues<T>): void {
    super.addIndex(name, (object) => values(this.#checked(object)));
  }

  override byIndex(name: string, value: string): T[] {
    return super.byIndex(name, value).map(this.#checked);
  }
}
