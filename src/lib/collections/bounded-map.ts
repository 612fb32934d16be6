/**
 * A map of small entries that is bounded in their number. The entry that was set longest ago is evicted first. Only `set` evicts:
 * do not use `getOrInsert`, which bypasses it.
 */
export class BoundedMap<K, V> extends Map<K, V> {
  /** Identifies it in a heap snapshot, and in the aging test. */
  readonly name: string;
  readonly sizeMax: number;

  constructor(name: string, sizeMax: number) {
    super();
    this.name = name;
    this.sizeMax = sizeMax;
  }

  override set(key: K, value: V): this {
    this.delete(key);
    if (this.size >= this.sizeMax) this.delete(this.keys().next().value as K);
    return super.set(key, value);
  }
}
