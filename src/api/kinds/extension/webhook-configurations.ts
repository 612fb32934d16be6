/** MutatingWebhookConfiguration and ValidatingWebhookConfiguration: servers that check or change writes. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { MutatingWebhookConfiguration, ValidatingWebhookConfiguration } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, LabelSelector } from '../../../machinery/kinds/types.ts';
import type { KindDefinition, KindVersion } from '../../../machinery/resources/kind.ts';
import { isDns1123Subdomain } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkEach } from '../../objects/check-each.ts';
import { ageColumn, integerColumn, nameColumn } from '../../objects/columns.ts';
import { checkName, checkOneOf, duplicate, duplicateDetector, invalidValue, required } from '../../objects/field-errors.ts';
import { validateLabelSelector } from '../../objects/metadata-validation.ts';
import { isReview } from '../../objects/reviews.ts';
import { validateClient, validateReviewVersions } from '../../objects/webhook-client.ts';
import { oldVersion } from '../old-versions.ts';
import { validateMatchConditions, validateOperations } from './admission-rules.ts';

type Mutating = NonNullable<MutatingWebhookConfiguration['webhooks']>[number];
type Validating = NonNullable<ValidatingWebhookConfiguration['webhooks']>[number];
type Webhook = Validating & Pick<Mutating, 'reinvocationPolicy'>;
type Rule = NonNullable<Validating['rules']>[number];
type Configuration = MutatingWebhookConfiguration | ValidatingWebhookConfiguration;

const group = 'admissionregistration.k8s.io';
const timeoutSecondsMax = 30;

const shared = {
  group,
  categories: ['api-extensions'],
  namespaced: false,
  anyFinalizers: true,
  needsVersion: true,
  generationFields: ['webhooks'],
  validate: validateConfiguration,
  warnings: ({ webhooks = [] }: Configuration) =>
    checkEach(webhooks, 'webhooks', ({ rules }, at) => checkEach(rules, `${at}.rules`, ruleWarnings)),
  columns: [
    nameColumn,
    integerColumn('Webhooks', (configuration: Configuration) => configuration.webhooks?.length ?? 0, 'The number of webhooks.'),
    ageColumn,
  ],
};

export const mutatingWebhookConfigurationKind: KindDefinition<MutatingWebhookConfiguration> = {
  ...shared,
  kind: 'MutatingWebhookConfiguration',
  plural: 'mutatingwebhookconfigurations',
  versions: versionsOf('MutatingWebhookConfiguration'),
  setDefaults({ webhooks = [] }) {
    for (const webhook of webhooks) {
      setWebhookDefaults(webhook);
      webhook.reinvocationPolicy ??= 'Never';
    }
  },
};

export const validatingWebhookConfigurationKind: KindDefinition<ValidatingWebhookConfiguration> = {
  ...shared,
  kind: 'ValidatingWebhookConfiguration',
  plural: 'validatingwebhookconfigurations',
  versions: versionsOf('ValidatingWebhookConfiguration'),
  setDefaults({ webhooks = [] }) {
    for (const webhook of webhooks) setWebhookDefaults(webhook);
  },
};

function versionsOf(kind: string): [KindVersion, KindVersion] {
  return [
    { name: 'v1', schema: `admissionregistration.v1.${kind}` },
    oldVersion(`${group}/v1beta1 ${kind}`, ['1.16', '1.22'], { toStorage: fromFirst }),
  ];
}

/** Sets the defaults of v1beta1, which v1 requires explicitly or sets differently. */
function fromFirst(object: KubeObject): KubeObject {
  for (const webhook of (object as { webhooks?: Partial<Webhook>[] }).webhooks ?? []) {
    webhook.failurePolicy ||= 'Ignore';
    webhook.matchPolicy ||= 'Exact';
    webhook.sideEffects ||= 'Unknown';
    webhook.timeoutSeconds ??= timeoutSecondsMax;
    if (!webhook.admissionReviewVersions?.length) webhook.admissionReviewVersions = ['v1beta1'];
  }
  return object;
}

function setWebhookDefaults(webhook: Validating): void {
  webhook.failurePolicy ??= 'Fail';
  webhook.matchPolicy ??= 'Equivalent';
  webhook.timeoutSeconds ??= 10;
  webhook.namespaceSelector ??= {};
  webhook.objectSelector ??= {};
  for (const rule of webhook.rules ?? []) rule.scope ??= '*';
  if (webhook.clientConfig?.service) webhook.clientConfig.service.port ??= 443;
}

function validateConfiguration({ webhooks = [] }: Configuration): FieldError[] {
  const isRepeated = duplicateDetector<string>();
  return checkEach(webhooks as Webhook[], 'webhooks', (webhook, at) => [
    ...validateWebhook(webhook, at),
    ...(isRepeated(webhook.name) ? [duplicate(`${at}.name`, webhook.name)] : []),
  ]);
}

function validateWebhook(webhook: Webhook, path: string): FieldError[] {
  const { name, admissionReviewVersions: versions = [], timeoutSeconds, sideEffects } = webhook;
  const errors = validateHookName(name, `${path}.name`);
  pushAll(
    errors,
    checkEach(webhook.rules, `${path}.rules`, validateOperations),
    checkOneOf(`${path}.failurePolicy`, webhook.failurePolicy, ['Fail', 'Ignore']),
    checkOneOf(`${path}.matchPolicy`, webhook.matchPolicy, ['Equivalent', 'Exact']),
    validateSideEffects(sideEffects, `${path}.sideEffects`, versions),
  );
  if (timeoutSeconds != null && (timeoutSeconds < 1 || timeoutSeconds > timeoutSecondsMax)) {
    const detail = `the timeout value must be between 1 and ${timeoutSecondsMax} seconds`;
    errors.push(invalidValue(`${path}.timeoutSeconds`, timeoutSeconds, detail));
  }
  if (webhook.reinvocationPolicy !== undefined) {
    errors.push(...checkOneOf(`${path}.reinvocationPolicy`, webhook.reinvocationPolicy, ['IfNeeded', 'Never']));
  }
  return [
    ...errors,
    ...validateLabelSelector(webhook.namespaceSelector as LabelSelector, `${path}.namespaceSelector`),
    ...validateLabelSelector(webhook.objectSelector as LabelSelector, `${path}.objectSelector`),
    ...validateMatchConditions(webhook.matchConditions, `${path}.matchConditions`),
    ...validateClient(webhook.clientConfig, `${path}.clientConfig`),
    ...validateReviewVersions(versions, `${path}.admissionReviewVersions`, 'must specify one of v1, v1beta1'),
  ];
}

/** A wildcard rule may not match what its author expects. */
function ruleWarnings({ apiGroups = [], resources = [] }: Rule, path: string): string[] {
  if (apiGroups.includes('*') || resources.includes('*')) return [];
  const reviews = [...new Set(apiGroups)].filter((group) => isReview({ group })).flatMap((group) => namesOf(resources, group));
  return reviews.map((name) => `${path}: ${name} is excluded from admission webhooks; this rule will have no effect`);
}

const namesOf = (resources: readonly string[], group: string) =>
  resources.filter((resource) => resource.endsWith('reviews')).map((resource) => `${resource}.${group}`);

function validateHookName(name: string, path: string): FieldError[] {
  const errors = checkName(path, name, isDns1123Subdomain);
  if (errors.length > 0 || name.split('.').length >= 3) return errors;
  return [invalidValue(path, name, 'should be a domain with at least three segments separated by dots')];
}

/** A webhook with unknown side effects cannot be called in a dry run. Only v1beta1 allows it. */
function validateSideEffects(value: string | undefined, path: string, versions: string[]): FieldError[] {
  if (!value) return [required(path, 'must specify one of None, NoneOnDryRun')];
  const allowed = versions.includes('v1') ? ['None', 'NoneOnDryRun'] : ['None', 'NoneOnDryRun', 'Some', 'Unknown'];
  return checkOneOf(path, value, allowed);
}
