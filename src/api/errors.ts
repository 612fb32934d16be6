/** Internal errors of the API. Errors for callers are StatusErrors. */
import { KontikiError } from '../lib/errors.ts';

/**
 * BadCidr: the Service CIDR is not IPv4 with a prefix of /12 to /28. Closed: the API is stopping. DuplicateKind: two kinds claim
 * one resource. HookFailed: a webhook gave no valid response; the caller, which knows the webhook, turns it into a StatusError.
 */
export type ApiErrorCode = 'BadCidr' | 'Closed' | 'DuplicateKind' | 'HookFailed';

export class ApiError extends KontikiError<ApiErrorCode> {}
