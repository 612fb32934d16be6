/**
 * The path from a variable to a value, such as `self`, `ports`, `@items`, `name`, which estimates use to find the schema's bounds. cel-go
 * stores paths in Go slices, which share memory while there is capacity: in `r.ports.all(p, p != r.name)` the path of `r.name` overwrites
 * the end of that of `r.ports`. So a list may be estimated with the length of the field that was named last, and API servers accept or
 * reject rules by that result. To get the same result, paths share memory here in the same way.
 */
export class FieldPath {
  static readonly empty = new FieldPath([], 0, 0);
  readonly #steps: string[];
  readonly #length: number;
  readonly #capacity: number;

  private constructor(steps: string[], length: number, capacity: number) {
    this.#steps = steps;
    this.#length = length;
    this.#capacity = capacity;
  }

  get steps(): readonly string[] {
    return this.#steps.slice(0, this.#length);
  }

  /** Works like Go's `append`: in place if there is capacity, otherwise in a copy with twice the capacity. */
  append(step: string): FieldPath {
    const hasCapacity = this.#length < this.#capacity;
    const steps = hasCapacity ? this.#steps : this.#steps.slice(0, this.#length);
    steps[this.#length] = step;
    return new FieldPath(steps, this.#length + 1, hasCapacity ? this.#capacity : Math.max(1, this.#capacity * 2));
  }
}
