/**
 * Converts custom resources with a webhook (ConversionReview v1 and v1beta1). The result is checked: it may change only what a conversion
 * is allowed to change.
 */

import { isDeepStrictEqual } from 'node:util';
import { isObject } from '../../lib/collections/json.ts';
import type { Random } from '../../lib/random.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { internalError, type Status } from '../../machinery/values/status.ts';
import type { WebhookConversion } from '../custom-resources/conversion.ts';
import { ApiError } from '../errors.ts';
import { newUid } from '../objects/object-metadata.ts';
import { reviewVersions } from '../objects/webhook-client.ts';
import type { HookClient } from './hook-client.ts';

const group = 'apiextensions.k8s.io';
/** A conversion that takes longer fails with 500. */
const timeoutSeconds = 30;

interface ConversionResponse {
  uid?: string;
  convertedObjects?: KubeObject[];
  result?: Partial<Status>;
}

export function createConversion({ client, random }: { client: Pick<HookClient, 'post'>; random: Random }): WebhookConversion {
  return async (hook, objects, apiVersion, signal) => {
    const sent = objects.filter((object) => object.apiVersion !== apiVersion);
    const [first] = sent;
    if (!first) return [...objects];
    const failed = (why: string) =>
      internalError(`conversion webhook for ${first.apiVersion}, Kind=${first.kind} failed: ${why}`);
    const version = hook.reviewVersions.find((name) => reviewVersions.includes(name));
    if (!version) {
      const wanted = reviewVersions.join(', ');
      throw failed(`conversionReviewVersions of ${hook.crdName} includes no supported version (${wanted})`);
    }
    const uid = newUid(random);
    const request = { uid, desiredAPIVersion: apiVersion, objects: sent };
    const query = { kind: 'ConversionReview', apiVersion: `${group}/${version}`, request };
    let converted: KubeObject[];
    try {
      const response = await client.post(hook.clientConfig, query, { timeoutSeconds, signal });
      converted = readConversion(response, { version, uid });
      if (converted.length !== sent.length) {
        throw refused(`webhook returned ${converted.length} objects, expected ${sent.length}`);
      }
      for (const [index, object] of converted.entries()) check(sent[index] as KubeObject, object, { index, apiVersion });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      throw failed(error.message);
    }
    const responses = converted.values();
    let index = 0;
    return objects.map((object) => {
      if (object.apiVersion === apiVersion) return object;
      return withMetadata(sent[index++] as KubeObject, responses.next().value as KubeObject);
    });
  };
}

const refused = (why: string) => new ApiError('HookFailed', `invalid converted object: ${why}`);

function readConversion(result: unknown, { version, uid }: { version: string; uid: string }): KubeObject[] {
  const refuse = (why: string) => new ApiError('HookFailed', `received invalid webhook response: ${why}`);
  if (!isObject(result) || !isObject(result.response)) throw refuse('no response provided');
  const got = `${String(result.apiVersion ?? '')}, Kind=${String(result.kind ?? '')}`;
  const wanted = `${group}/${version}, Kind=ConversionReview`;
  if (got !== wanted) throw refuse(`expected webhook response of ${wanted}, got ${got}`);
  const response = result.response as ConversionResponse;
  if (version === 'v1' && response.uid !== uid) {
    throw refuse(`expected response.uid=${JSON.stringify(uid)}, got ${JSON.stringify(response.uid ?? '')}`);
  }
  const { status, message } = response.result ?? {};
  if (status === undefined) throw refuse('response.result.status was absent');
  if (status !== 'Success') throw new ApiError('HookFailed', message || `response.result.status was '${status}', not 'Success'`);
  const { convertedObjects = [] } = response;
  if (!Array.isArray(convertedObjects)) throw refuse('response.convertedObjects is not a list');
  return convertedObjects;
}

/** A conversion must not rename or replace an object or change its kind. */
function check(original: KubeObject, converted: unknown, { index, apiVersion }: { index: number; apiVersion: string }): void {
  const at = `item at index ${index}`;
  if (!isObject(converted) || !isObject(converted.metadata)) throw refused(`${at} has no metadata`);
  const object = converted as unknown as KubeObject;
  if (object.apiVersion !== apiVersion) {
    throw refused(`${at} has the apiVersion ${JSON.stringify(object.apiVersion ?? '')} instead of ${JSON.stringify(apiVersion)}`);
  }
  if (object.kind !== original.kind) {
    throw refused(`${at} has the kind ${JSON.stringify(object.kind ?? '')} instead of ${JSON.stringify(original.kind)}`);
  }
  for (const field of ['name', 'namespace', 'uid'] as const) {
    const [was, is] = [original.metadata[field] ?? '', object.metadata[field] ?? ''];
    if (was !== is) {
      throw refused(`${at}: metadata.${field} changed: expected ${JSON.stringify(was)}, got ${JSON.stringify(is)}`);
    }
  }
  for (const field of ['labels', 'annotations'] as const) {
    const member: unknown = object.metadata[field];
    if (member == null) continue;
    const texts = isObject(member) && Object.values(member).every((value) => typeof value === 'string');
    if (!texts) throw refused(`${at}: metadata.${field} is not a map of strings`);
  }
}

/** Only labels and annotations of the metadata may change. */
function withMetadata(original: KubeObject, converted: KubeObject): KubeObject {
  const { labels, annotations } = converted.metadata;
  const metadata = { ...original.metadata };
  for (const [field, value] of Object.entries({ labels, annotations }) as ['labels' | 'annotations', Record<string, string>][]) {
    if (value && Object.keys(value).length > 0) metadata[field] = value;
    else delete metadata[field];
  }
  return isDeepStrictEqual(metadata, converted.metadata) ? converted : { ...converted, metadata };
}
