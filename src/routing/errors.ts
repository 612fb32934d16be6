import { errorMessage, KontikiError } from '../lib/errors.ts';

export type RoutingErrorCode =
  /** A field has the wrong type, or a value that the model cannot hold. */
  | 'InvalidValue'
  /** The object needs more than its budget (budget.ts). */
  | 'TooLarge'
  /** A reader has a bug. */
  | 'ReaderFailed';

/** Why one object cannot be served. Whoever adds that object to a routing table catches it, and reports it on the object. */
export class RoutingError extends KontikiError<RoutingErrorCode> {
  override name = 'RoutingError';
}

/** The result of `read`, or its error. A bug that one object brings out must not stop the routes of the others either. */
export function attempt<T>(read: () => T): T | RoutingError {
  try {
    return read();
  } catch (error) {
    if (error instanceof RoutingError) return error;
    return new RoutingError('ReaderFailed', `Kontiki failed to read it, which is a bug: ${errorMessage(error)}`, {}, error);
  }
}

/** For readers that return why they refuse their input: a RoutingError is one more such reason. */
export function refusalOf(read: () => string | undefined): string | undefined {
  const result = attempt(read);
  return result instanceof RoutingError ? `is invalid: ${result.message}` : result;
}
