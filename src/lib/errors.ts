/** The base class of all typed errors. Each module declares its codes in its `errors.ts`. Codes are stable; messages are for humans. */
export class KontikiError<Code extends string = string> extends Error {
  readonly code: Code;
  readonly fields: Readonly<Record<string, unknown>>;

  constructor(code: Code, message: string, fields: Record<string, unknown> = {}, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'KontikiError';
    this.code = code;
    this.fields = fields;
  }
}

/** If cleaning up after an error fails too, `using` throws both in one error, whose own message names neither. */
export function isSuppression(error: unknown): error is Error & { suppressed: unknown; error: unknown } {
  return error instanceof Error && error.name === 'SuppressedError';
}

/** The message of anything that was thrown. */
export function errorMessage(error: unknown): string {
  if (isSuppression(error)) {
    const [first, second] = [errorMessage(error.suppressed), errorMessage(error.error)];
    return first === second ? first : `${first}; the cleanup also failed: ${second}`;
  }
  // Node.js gives no message of its own when all addresses of a host fail.
  if (error instanceof AggregateError && !error.message) return error.errors.map(errorMessage).join('; ');
  return error instanceof Error ? error.message : String(error);
}

/** The `code` of a Node.js system error or a KontikiError; undefined for others. */
export function errorCode(error: unknown): string | undefined {
  const code = (error as { code?: unknown } | null | undefined)?.code;
  return typeof code === 'string' ? code : undefined;
}

/** The codes of a corrupt file system: EBADMSG and EUCLEAN, for which Node.js has no names. */
export const corruptionErrors = ['Unknown system error -74', 'Unknown system error -117'];

/** A `catch` handler that ignores errors with these codes and rethrows others. */
export function ignoring(...codes: string[]): (error: unknown) => undefined {
  return (error) => {
    if (codes.includes(errorCode(error) ?? '')) return undefined;
    throw error;
  };
}

/** `ignoring` for synchronous calls: undefined if `call` throws an error with one of these codes. */
export function tolerating<T>(codes: readonly string[], call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    return ignoring(...codes)(error);
  }
}
