/** Converts custom resources between versions by webhook, through the caller's ConversionClient, and validates the results. */

import type { CustomResourceDefinition } from '../../machinery/custom/definition.ts';
import type { KubeObject, ObjectMeta } from '../../machinery/kinds/types.ts';
import { identicalJson } from '../../machinery/values/same-json.ts';
import { internalError } from '../../machinery/values/status.ts';
import type { ClientConfig } from '../objects/webhook-client.ts';

export interface ConversionHook {
  /** The CustomResourceDefinition's name, for messages. */
  crdName: string;
  clientConfig: ClientConfig;
  /** `conversionReviewVersions`; the first supported one is used. */
  reviewVersions: readonly string[];
}

/**
 * Returns the objects in `apiVersion` and in the same order. Objects that already have that version are not sent. The given objects are not
 * changed. Rejects with StatusError 500 when the webhook fails, refuses, or returns something else.
 */
export type WebhookConversion = (
  hook: ConversionHook,
  objects: readonly KubeObject[],
  apiVersion: string,
  signal?: AbortSignal,
) => Promise<KubeObject[]>;

export interface ConversionClient {
  /**
   * Calls the webhook of `definition` (spec.conversion.webhook) to convert `objects`, all of one version, to `apiVersion`. Returns them in
   * the same order. Rejects with a StatusError or the signal's reason. The client enforces the time limit.
   */
  convert(
    definition: CustomResourceDefinition,
    objects: readonly KubeObject[],
    apiVersion: string,
    signal?: AbortSignal,
  ): Promise<KubeObject[]>;
}

/** A ConversionClient that calls webhooks as the definitions configure them. */
export function webhookConversion(convert: WebhookConversion): ConversionClient {
  return {
    convert({ metadata, spec }, objects, apiVersion, signal) {
      const { clientConfig = {}, conversionReviewVersions: reviewVersions = [] } = spec.conversion?.webhook ?? {};
      return convert({ crdName: metadata.name, clientConfig, reviewVersions }, objects, apiVersion, signal);
    },
  };
}

/** Converts through the client. Rejects with StatusError 500 when there is no client or the response is invalid. */
export function convertThrough(definition: CustomResourceDefinition, client: ConversionClient | undefined) {
  return async (objects: KubeObject[], apiVersion: string, signal?: AbortSignal): Promise<KubeObject[]> => {
    const [first] = objects;
    if (!first) return [];
    const { kind } = definition.spec.names;
    const failed = (why: string) => internalError(`conversion webhook for ${first.apiVersion}, Kind=${kind} failed: ${why}`);
    if (!client) throw failed('this server cannot call conversion webhooks');
    const converted = await client.convert(definition, objects, apiVersion, signal);
    if (converted.length !== objects.length) {
      throw failed(`expected ${objects.length} converted objects, got ${converted.length}`);
    }
    return converted.map((object, index) => {
      const problem = problemAbout(object, objects[index] as KubeObject, apiVersion);
      if (problem) throw failed(`invalid converted object at index ${index}: ${problem}`);
      return { ...object, metadata: keptMetadata(object.metadata, (objects[index] as KubeObject).metadata) };
    });
  };
}

function problemAbout(object: KubeObject, original: KubeObject, apiVersion: string): string | undefined {
  if (object.apiVersion !== apiVersion) return `expected apiVersion ${apiVersion}, got ${String(object.apiVersion)}`;
  if (object.kind !== original.kind) return `expected kind ${original.kind}, got ${String(object.kind)}`;
  const { metadata } = object as { metadata?: ObjectMeta };
  for (const name of ['name', 'namespace', 'uid'] as const) {
    if (metadata?.[name] !== original.metadata[name]) return `metadata.${name} was changed`;
  }
  return undefined;
}

/** A conversion may change only labels and annotations in the metadata. */
function keptMetadata(metadata: ObjectMeta, original: ObjectMeta): ObjectMeta {
  const { labels, annotations } = metadata;
  if (identicalJson(labels, original.labels) && identicalJson(annotations, original.annotations)) return original;
  const { labels: _labels, annotations: _annotations, ...kept } = original;
  return { ...kept, ...(labels ? { labels } : {}), ...(annotations ? { annotations } : {}) };
}
