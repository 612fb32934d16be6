/** Compares two responses to the same request. Pure. */
import { isObject } from '../../../src/lib/collections/json.ts';
import { pathsOf } from '../../../src/machinery/patches/apply/field-set.ts';
import type { HttpResponse, Json } from './servers.ts';

/** Replaces what two clusters never share: uids, the present time, generated names and allocated addresses. */
function neutralText(text: string): string {
  return text
    .replace(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, '<uid>')
    .replace(/kube-api-access-\w{5}/g, 'kube-api-access')
    .replace(/\b10\.43\.\d+\.\d+/g, '<cluster IP>')
    .replace(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/, (time) =>
      Math.abs(Date.parse(time) - Date.now()) < 6 * 3_600_000 ? '<now>' : time,
    );
}

function neutral(value: Json, key = ''): Json {
  if (key === 'resourceVersion' && /^\d+$/.test(value)) return '<revision>';
  if (/nodePort$/i.test(key) && value >= 30_000 && value <= 32_767) return '<node port>';
  if (typeof value === 'string') return neutralText(value);

  if (Array.isArray(value)) return value.map((item) => neutral(item));
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [neutralText(name), neutral(member, name)]));
}

const shown = (value: Json) => (value === undefined ? 'missing' : JSON.stringify(value).slice(0, 100));

function* valueDifferences(ours: Json, theirs: Json, path: string): Iterable<string> {
  if (Array.isArray(ours) && Array.isArray(theirs) && ours.length === theirs.length) {
    for (const [index, item] of ours.entries()) yield* valueDifferences(item, theirs[index], `${path}[]`);
  } else if (isObject(ours) && isObject(theirs)) {
    for (const key of Object.keys({ ...ours, ...theirs })) yield* valueDifferences(ours[key], theirs[key], `${path}.${key}`);
  } else if (ours !== theirs) yield `object ${path}: ${shown(ours)} instead of ${shown(theirs)}`;
}

function* setDifferences(what: string, ours: string[], theirs: string[]): Iterable<string> {
  for (const one of new Set(ours)) if (!theirs.includes(one)) yield `extra ${what} ${one}`;
  for (const one of new Set(theirs)) if (!ours.includes(one)) yield `missing ${what} ${one}`;
}

/** Each owned field, with its manager. */
function ownership({ metadata }: Json): string[] {
  return (metadata?.managedFields ?? []).flatMap(({ manager, operation, subresource = '', apiVersion, fieldsV1 }: Json) =>
    pathsOf(fieldsV1).map((path) => `(${manager} ${operation} ${subresource} ${apiVersion}) ${path}`),
  );
}

function objectDifferences(ours: Json, theirs: Json): string[] {
  const bare = (object: Json) => ({ ...object, metadata: { ...object.metadata, managedFields: undefined } });
  const [owned, ownedThere] = [ownership(ours), ownership(theirs)];
  const owners =
    ownedThere.length === 0 && owned.length > 1 ? ['extra managedFields'] : setDifferences('owner', owned, ownedThere);
  return [...valueDifferences(bare(ours), bare(theirs), ''), ...owners];
}

const withoutIndexes = (text: string) => neutralText(text).replace(/\[\d+\]/g, '[]');

function reasonsOf({ body }: HttpResponse): string[] {
  const causes: Json[] = body.details?.causes ?? [{ message: body.message }];
  // This cause only follows from the others.
  const own = causes.filter(({ message }) => !String(message).includes('some validation rules were not checked'));
  return own.map(({ field, message }) => withoutIndexes(field ? `${field}: ${message}` : String(message)).slice(0, 400));
}

/**
 * One line for each difference, from Kontiki's point of view. Two rejections agree if their code, reason and conflicts do. The
 * fields and messages of validation errors are not compared: test/unit/api/kinds and test/unit/api/bad-input do that for chosen
 * cases.
 */
export function differences(ours: HttpResponse, theirs: HttpResponse): string[] {
  if (ours.code !== theirs.code || (ours.code >= 300 && ours.body.reason !== theirs.body.reason)) {
    const refusals = [theirs, ours].filter(({ code }) => code >= 300);
    const reasons =
      refusals.length === 1 ? refusals.flatMap(reasonsOf) : [refusals.map((each) => reasonsOf(each)[0]).join(' BUT ')];
    return (reasons.length > 0 ? reasons : ['']).map((reason) => `status ${ours.code} instead of ${theirs.code} ${reason}`);
  }
  const warnings = [...setDifferences('warning', ours.warnings.map(withoutIndexes), theirs.warnings.map(withoutIndexes))];
  if (ours.code < 300) return [...warnings, ...objectDifferences(neutral(ours.body), neutral(theirs.body))];
  const conflicts = (response: HttpResponse) =>
    response.code === 409 && response.body.details?.causes ? reasonsOf(response) : [];
  return [...warnings, ...setDifferences('conflict', conflicts(ours), conflicts(theirs))];
}
