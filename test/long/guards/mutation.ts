/** A bug to plant: `guard`, which occurs once in its file, is replaced by `bug`. */
export type Mutation = readonly [effect: string, guard: string, bug: string];

export interface GuardedFile {
  file: string;
  /** Each mutation must fail one of these. They run in order, so list the quickest first. */
  tests: readonly string[];
  mutations: readonly Mutation[];
}

/** `file` is below src. `tests` are below test, without `.test.ts`. */
export function guarded(file: string, tests: readonly string[], mutations: readonly Mutation[]): GuardedFile {
  return { file: `src/${file}`, tests: tests.map((test) => `test/${test}.test.ts`), mutations };
}

/** Any whitespace in `guard` matches any other, so that formatting does not matter. */
export function mutate(source: string, [effect, guard, bug]: Mutation): string {
  const words = guard.split(/\s+/).map((word) => word.replace(/\W/g, '\\$&'));
  const parts = source.split(new RegExp(words.join('\\s+')));
  if (parts.length !== 2)
    throw new Error(`the guard against "${effect}" occurs ${parts.length - 1} times: update it in test/long/guards`);
  return parts.join(bug);
}
