/** Decides which webhooks apply to a write. Pure. */

import type { LabelSelector } from '../../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import type { KindDefinition, KindVersion } from '../../machinery/resources/kind.ts';
import { matchesVersion, matchesWrite, selectsAll } from '../objects/admission-rules.ts';
import { isReview } from '../objects/reviews.ts';
import type { Webhook } from './types.ts';

export interface MatchedRequest {
  operation: string;
  kind: KindDefinition;
  /** The version in the caller's request. */
  version: KindVersion;
  subresource: string | undefined;
  namespace: string | undefined;
}

/** Configurations of webhooks and policies are exempt from webhooks: otherwise one that refuses everything could not be repaired. */
export function isExempt(kind: KindDefinition): boolean {
  const { group, plural } = kind;
  const configures =
    group === 'admissionregistration.k8s.io' &&
    /^(validating|mutating)(webhookconfigurations|admissionpolic(ies|ybindings))$/.test(plural);
  return configures || isReview(kind);
}

/**
 * The version in which the webhook gets the object: the caller's if a rule matches it, otherwise (matchPolicy Equivalent) another version
 * of the same objects. Undefined when no rule matches.
 */
export function matchingVersion(webhook: Webhook, requested: MatchedRequest): KindVersion | undefined {
  const rules = (webhook.rules ?? []).filter((rule) => matchesWrite(rule, requested));
  const matches = (version: KindVersion) => rules.some((rule) => matchesVersion(rule, requested.kind, version));
  if (matches(requested.version)) return requested.version;
  return webhook.matchPolicy === 'Exact' ? undefined : requested.kind.versions.find(matches);
}

/** Whether the webhook may apply to any write of the kind. */
export function mayConcern(webhook: Webhook, kind: KindDefinition): boolean {
  return (webhook.rules ?? []).some(
    (rule) =>
      (rule.resources ?? []).some((name) => ['*', kind.plural].includes(name.split('/')[0] ?? '')) &&
      kind.versions.some((version) => matchesVersion(rule, kind, version)),
  );
}

export const namespaceMatches = (selector: LabelSelector | undefined, labels: Record<string, string> | undefined): boolean =>
  selectsAll(selector) || labelSelectorMatches(selector, labels);
