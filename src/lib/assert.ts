/** Invariant checks. They stay enabled in production: a crash is safer than continuing with a broken invariant. */
export class BrokenInvariant extends Error {
  constructor(message: string) {
    super(`broken invariant: ${message}`);
    this.name = 'BrokenInvariant';
  }
}

export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new BrokenInvariant(message);
}

/** For the default branch of an exhaustive switch. */
export function unreachable(value: never, where: string): never {
  throw new BrokenInvariant(`${where}: unexpected ${JSON.stringify(value)}`);
}
