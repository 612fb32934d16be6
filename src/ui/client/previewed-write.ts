/** The dry run of one object against its live state, and the write of exactly that. */
import { lineOfField } from '../../machinery/manifests/field-lines.ts';
import type { PastedObject } from '../../machinery/manifests/pasted.ts';
import { request, ServerFailure, yamlAccepted } from './call.ts';
import { guardedWrite, Outdated } from './guarded-write.ts';
import { resourceVersionIn, withoutServerFields, withResourceVersion } from './object-text.ts';

export interface Place {
  path: string;
  /** Whether the kind has the subresource `status`. Otherwise its status is a field like any other. */
  hasStatus: boolean;
}

export interface Write extends Place {
  how: keyof typeof requests;
  json: string;
  /** The live object, without the server's fields; empty if it does not exist. */
  before: string;
}

const requests = {
  replace: { method: 'PUT', type: 'application/json', query: '' },
  // Fields that other clients have set stay if the text omits them.
  apply: { method: 'PATCH', type: 'application/apply-patch+yaml', query: '&fieldManager=dashboard&force=true' },
};

export function unlessMissing(error: unknown): undefined {
  if (error instanceof ServerFailure && error.code === 404) return undefined;
  throw error;
}

/** `text` is without the server's fields, and empty if the object does not exist. */
export async function readLive({ path, hasStatus }: Place): Promise<{ text: string; version: string | undefined }> {
  const whole = (await (await request(path, { accept: yamlAccepted }).catch(unlessMissing))?.text()) ?? '';
  return { text: withoutServerFields(whole, hasStatus), version: resourceVersionIn(whole) };
}

/** Resolves with what the object would be. A refusal names the lines of `source`. Rejects with Outdated. */
export async function dryRun(write: Write, source: PastedObject): Promise<string> {
  try {
    return withoutServerFields(await (await send(write, '&dryRun=All')).text(), write.hasStatus);
  } catch (error) {
    if (!(error instanceof ServerFailure) || error.code !== 422 || error.causes.length === 0) throw error;
    const object: unknown = JSON.parse(source.json);
    const lines = error.causes.map(({ field, message }) =>
      field ? `line ${lineOfField(object, source.fieldLines, field)}: ${field}: ${message}` : message,
    );
    throw new ServerFailure(error.code, lines.join('\n'));
  }
}

/** Rejects with Outdated if the object differs from `before`. */
export const commit = async (write: Write): Promise<void> => void (await send(write, ''));

function send(write: Write, options: string): Promise<Response> {
  const { method, type, query } = requests[write.how];
  const url = `${write.path}?fieldValidation=Strict${query}${options}`;
  return guardedWrite(
    () => readLive(write),
    ({ text, version }) => {
      if (text !== write.before) throw new Outdated('It has changed since the preview began. Preview it again.');
      // An object that does not exist has no resourceVersion to guard the write.
      const guarded = version === undefined ? `${url}&createOnly=true` : url;
      return request(guarded, { method, type, accept: yamlAccepted, body: withResourceVersion(write.json, version) });
    },
  );
}
