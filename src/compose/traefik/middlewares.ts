/** `traefik.http.middlewares.*` as Middleware objects. What these cannot enforce denies all requests. */
import { isObject } from '../../lib/collections/json.ts';
import type { KubeObject, Secret } from '../../machinery/kinds/types.ts';
import { middlewareShape } from '../../routing/traefik/ignored.ts';
import { middlewareProblems } from '../../routing/traefik/middlewares.ts';
import type { Middleware, Reference } from '../../routing/traefik/types.ts';
import type { Shape } from '../../routing/unread-fields.ts';
import { namesIn } from '../../routing/values.ts';
import { ComposeError } from '../errors.ts';
import { objectName } from '../names.ts';
import { oncePerProject, reportKey, type Scope, scopesBeside } from '../sections/scope.ts';
import { authServerOf, backendOf } from './backends.ts';
import { isOn, type Label, type Settings, traefikLabelsOf } from './labels.ts';

export const traefikApiVersion = 'traefik.io/v1alpha1';

/** These have no effect, but in another spelling they would deny all requests. */
const harmless: Shape = {
  circuitBreaker: {},
  contentType: {},
  encodedCharacters: {},
  grpcWeb: {},
  passTLSClientCert: {},
  retry: {},
};

/** The fields that a label gives as a comma-separated list. */
const lists = new Set(
  `sourceRange excludedIPs prefixes status authResponseHeaders authRequestHeaders addAuthCookiesToResponse allowedHosts
  accessControlAllowOriginList accessControlAllowOriginListRegex accessControlAllowMethods accessControlAllowHeaders
  accessControlExposeHeaders`.split(/\s+/),
);
const numbers = new Set('depth average burst amount stsSeconds accessControlMaxAge maxRequestBodyBytes'.split(' '));
/** The fields in which 1, 0, t and f also mean true and false. */
const flags = new Set(
  `permanent removeHeader forwardBody preserveLocationHeader preserveRequestMethod insecureSkipVerify accessControlAllowCredentials
  browserXssFilter contentTypeNosniff frameDeny sslRedirect stsIncludeSubdomains stsPreload`.split(/\s+/),
);

/** Whether it is a Middleware, or the Secret of one. */
export const isOfMiddleware = ({ kind, metadata }: KubeObject): boolean =>
  kind === 'Middleware' || (kind === 'Secret' && metadata.name.endsWith('.users'));

const definedNames = oncePerProject(
  (scope) => new Set(scopesBeside(scope).flatMap((one) => [...traefikLabelsOf(one).middlewares.keys()])),
);

/** The middlewares that a label lists. */
export function middlewareReferences(scope: Scope, label: Label | undefined): Reference[] {
  if (!label) return [];
  return namesIn(label.text).map((written) => {
    const own = written.replace(/@(docker|swarm)$/, '');
    const name = objectName(own);
    if (definedNames(scope).has(own)) return { name: scope.naming.nameOf('Middleware', name) };

    const text = `this project does not define ${written}: all requests are denied unless the namespace has a Middleware ${name}`;
    reportKey(scope, label.value, `labels.${label.key}`, text);
    return { name };
  });
}

/** The Middlewares that a service's labels define, with their Secrets. */
export const middlewaresOf = (scope: Scope): KubeObject[] =>
  [...traefikLabelsOf(scope).middlewares].flatMap(([name, settings]) => middlewareObjects(scope, name, settings));

function middlewareObjects(scope: Scope, written: string, settings: Settings): KubeObject[] {
  const name = scope.naming.nameOf('Middleware', objectName(written));
  const spec: Record<string, unknown> = {};
  const secrets: Secret[] = [];
  for (const [key, label] of settings) {
    if (key === 'basicauth.users') {
      const users = Buffer.from(namesIn(label.text).join('\n')).toString('base64');
      secrets.push({ apiVersion: 'v1', kind: 'Secret', metadata: { name: `${name}.users` }, data: { users } });
      setField(spec, ['basicAuth', 'secret'], `${name}.users`);
    } else {
      const path = fieldPathOf(label);
      setField(spec, path, fieldValueOf(scope, path, label));
    }
  }

  const middleware: Middleware = { apiVersion: traefikApiVersion, kind: 'Middleware', metadata: { name }, spec };
  const [first] = settings.values();
  for (const problem of middlewareProblems({ ...middleware, metadata: { name, namespace: scope.project.name } }))
    reportKey(scope, first!.value, `labels.traefik.http.middlewares.${written}`, problem);
  return [...secrets, middleware];
}

/** A label with more nested fields is refused. */
const fieldDepthMax = 100;

/** Labels ignore case, and the fields of objects do not. */
function fieldPathOf({ path, value }: Label): string[] {
  const fields = path.split('.');
  if (fields.length > fieldDepthMax)
    throw new ComposeError(value.location, `a Traefik label has more than ${fieldDepthMax} nested fields; remove it`);

  let shape: Shape = { ...middlewareShape, ...harmless };
  return fields.map((written) => {
    const [field = written, inner = true] =
      Object.entries(shape).find(([key]) => key.toLowerCase() === written.toLowerCase()) ?? [];
    shape = inner === true ? {} : inner;
    return field;
  });
}

function fieldValueOf(scope: Scope, path: readonly string[], label: Label): unknown {
  const { text } = label;
  const whole = path.join('.');
  if (path.length === 1) return {};
  if (whole === 'chain.middlewares') return middlewareReferences(scope, label);
  if (whole === 'forwardAuth.address') return authServerOf(scope, text)?.address ?? text;
  if (whole === 'errors.service') {
    const backend = backendOf(scope, text);
    return typeof backend === 'string' ? {} : backend;
  }

  if (whole.startsWith('headers.custom')) return text;
  if (lists.has(path.at(-1)!) || whole === 'stripPrefixRegex.regex') return namesIn(text);
  if (numbers.has(path.at(-1)!) && /^\d+$/.test(text)) return Number(text);
  if (flags.has(path.at(-1)!) && /^[10tf]$/i.test(text)) return isOn(text);
  return /^(true|false)$/i.test(text) ? isOn(text) : text;
}

function setField(target: Record<string, unknown>, [field = '', ...rest]: readonly string[], value: unknown): void {
  const present = Object.hasOwn(target, field) ? target[field] : undefined;
  const inner = isObject(present) ? present : {};
  if (rest.length > 0) setField(inner, rest, value);
  // An assignment would treat `__proto__` specially.
  Object.defineProperty(target, field, { value: rest.length > 0 ? inner : (present ?? value), enumerable: true, writable: true });
}
