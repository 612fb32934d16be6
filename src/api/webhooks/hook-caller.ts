/** Calls one webhook for one write, and applies its failure policy. */

import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { CrashGuard } from '../../lib/process/crash-guard.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { LabelSelector } from '../../machinery/kinds/types.ts';
import type { KindVersion } from '../../machinery/resources/kind.ts';
import { badRequest, failure, internalError } from '../../machinery/values/status.ts';
import { isNamespaceKind } from '../admission/namespaces/namespace-lifecycle.ts';
import type { AdmissionContext, AdmissionRequest } from '../admission/types.ts';
import { requestIn } from '../admission/versions.ts';
import type { MatchConditions } from '../admission-policy/match-conditions.ts';
import { ApiError } from '../errors.ts';
import { objectMatches } from '../objects/admission-rules.ts';
import { workOn } from '../objects/guarded-objects.ts';
import { newUid } from '../objects/object-metadata.ts';
import { namespaceKey, objectOf } from '../objects/stored-objects.ts';
import { deniedBy, readReview, reviewBody, reviewRequest, reviewVersion } from './admission-review.ts';
import { type HookPosition, noteFailedOpen } from './audit-notes.ts';
import type { HookClient } from './hook-client.ts';
import { recordHookCall, recordHookFailOpen } from './metrics.ts';
import { isExempt, matchingVersion, namespaceMatches } from './rules.ts';
import type { Hook, Phase, ReviewResponse } from './types.ts';

/** The timeout of webhooks without `timeoutSeconds`. Then their failurePolicy decides. */
const defaultSeconds = 10;
/** A dry run must have no side effects, so it calls only these webhooks. */
const dryRunEffects = new Set(['None', 'NoneOnDryRun']);

export interface HookCallerOptions {
  client: HookClient;
  conditions: MatchConditions;
  crashGuard: CrashGuard;
  random: Random;
  clock: Clock;
  logger: Logger;
}

/** The input of a webhook call. */
export interface HookInput {
  /** The object version that the webhook wants. */
  version: KindVersion;
  /** The request, with its objects converted to that version by `requestIn`. */
  request: AdmissionRequest;
}

export class HookCaller {
  readonly #options: HookCallerOptions;
  readonly #phase: Phase;

  constructor(phase: Phase, options: HookCallerOptions) {
    this.#options = options;
    this.#phase = phase;
  }

  /** Undefined when the webhook is not called. Rejects with StatusError when that cannot be determined. */
  async requestFor(
    { webhook, record }: Hook,
    request: AdmissionRequest,
    context: AdmissionContext,
  ): Promise<HookInput | undefined> {
    const { operation, target, object, oldObject } = request;
    const { kind, version } = target.resolved;
    if (isExempt(kind)) return undefined;
    const { namespace, subresource } = target;
    const found = matchingVersion(webhook, { operation, kind, version, subresource, namespace });
    if (!found || !namespaceMatchesHook(webhook.namespaceSelector, request, context)) return undefined;
    if (!objectMatches(webhook.objectSelector, [object, oldObject])) return undefined;
    const query = { version: found, request: await requestIn(request, found) };
    return workOn(this.#options.crashGuard, record, () => this.#conditionsHold(webhook, query)) ? query : undefined;
  }

  /**
   * The webhook's response; undefined when it failed and failures are ignored. StatusError when it denies the request, or fails and
   * failures count as denial.
   */
  async request(hook: Hook, query: HookInput, at: HookPosition): Promise<ReviewResponse | undefined> {
    const { webhook } = hook;
    const { request } = query;
    const { name, sideEffects = '' } = webhook;
    if (request.dryRun && !dryRunEffects.has(sideEffects)) {
      throw badRequest(`admission webhook ${JSON.stringify(name)} does not support dry run`);
    }
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    const requested = (refusal?: { code: number; byWebhook: boolean }) =>
      recordHookCall({ name, phase: this.#phase, operation: request.operation }, (clock.monotonicMs() - startMs) / 1000, refusal);
    let response: ReviewResponse;
    try {
      response = await this.#review(hook, query);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const failed = `failed calling webhook ${JSON.stringify(name)}: ${error.message}`;
      const ignored = webhook.failurePolicy === 'Ignore';
      requested(ignored ? undefined : { code: 500, byWebhook: false });
      if (!ignored) throw internalError(failed);
      recordHookFailOpen(name, this.#phase);
      noteFailedOpen(request.notes, this.#phase, at, name);
      this.#options.logger.warn(
        { webhook: name, configuration: hook.configuration },
        `${failed}; ignored because of its failurePolicy`,
      );
      return undefined;
    }
    for (const [key, value] of Object.entries(response.auditAnnotations ?? {}))
      request.notes.add(`${name}/${key}`, String(value));
    for (const text of response.warnings ?? []) request.warnings.push(text);
    const denial = response.allowed ? undefined : deniedBy(name, response.status);
    requested(denial && { code: denial.code, byWebhook: true });
    if (denial) throw denial;
    return response;
  }

  async #review(hook: Hook, { request, version: shown }: HookInput): Promise<ReviewResponse> {
    const { client, random } = this.#options;
    const uid = newUid(random);
    const version = reviewVersion(hook);
    const { clientConfig, timeoutSeconds = defaultSeconds } = hook.webhook;
    const body = reviewBody(version, reviewRequest(request, shown, uid));
    let response: unknown;
    try {
      response = await client.post(clientConfig, body, { timeoutSeconds, signal: request.target.signal });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      throw new ApiError('HookFailed', `failed to call webhook: ${errorMessage(error)}`, {}, error);
    }
    return readReview(response, { version, uid, phase: this.#phase });
  }

  #conditionsHold(webhook: Hook['webhook'], { request, version }: HookInput): boolean {
    const list = webhook.matchConditions ?? [];
    if (list.length === 0) return true;
    const { conditions, logger } = this.#options;
    try {
      return conditions.hold(list, request, version);
    } catch (error) {
      const why = `failed to evaluate the match conditions of webhook ${JSON.stringify(webhook.name)}: ${errorMessage(error)}`;
      if (webhook.failurePolicy !== 'Ignore') throw failure(403, 'Forbidden', why);
      logger.warn({ webhook: webhook.name }, `${why}; the webhook is not called because of its failurePolicy`);
      return false;
    }
  }
}

/** Cluster-wide objects match any namespace selector, except Namespaces, which are matched by their own labels. */
function namespaceMatchesHook(
  selector: LabelSelector | undefined,
  request: AdmissionRequest,
  { store }: AdmissionContext,
): boolean {
  const { target, object, oldObject } = request;
  if (isNamespaceKind(target.resolved.kind)) return namespaceMatches(selector, (object ?? oldObject)?.metadata.labels);
  if (target.namespace === undefined) return true;
  const record = store.get(namespaceKey(target.namespace));
  return namespaceMatches(selector, record && objectOf(record).metadata.labels);
}
