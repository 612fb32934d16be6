/** Writes an object only in the state that the user has seen. The editor, Apply YAML and the rollout actions write this way. */
import { ServerFailure } from './call.ts';

/** After as many writes by others between our read and our write, the conflict is reported. */
const attemptsMax = 5;

/** The object is no longer what the user has seen, and nothing was written. */
export class Outdated extends Error {}

/**
 * `write` checks what `read` has found, and writes with its resourceVersion. Both are repeated if the object changes between them,
 * as its status does all the time.
 */
export async function guardedWrite<Live, Result>(
  read: () => Promise<Live>,
  write: (live: Live) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await write(await read());
    } catch (error) {
      if (!(error instanceof ServerFailure && error.code === 409) || attempt === attemptsMax) throw error;
    }
  }
}
