/** The node's registries.yaml, in the format of k3s: mirrors with rewrites, and credentials and TLS settings for each host. */

import { scryptSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { patternComplaint } from '../../lib/regex/index.ts';
import { nativePattern } from '../../lib/regex/native.ts';
import { lookalikeSpaces } from '../../lib/text/lookalike-spaces.ts';
import { trimTrailingSlashes } from '../../lib/text/slashes.ts';
import { decodeText } from '../../lib/text/text-encoding.ts';
import { readYaml, Unquoted, YamlProblem } from '../../machinery/bodies/yaml-text.ts';
import { ImageError } from '../errors.ts';
import type { PullCredentials } from '../types.ts';
import { type HostConfig, type Mirror, noRegistries, type Registries, registryOf, skipsWildcard } from './registries.ts';
import type { RegistryTls } from './registry-connections.ts';
import { identityTokenUser } from './registry-token.ts';
import type { Rewrite } from './rewrites.ts';

/** The registries that have no mirror although the wildcard has some. The mirrors themselves do not count. */
export function unmirroredHosts(registries: Registries): string[] {
  const { mirrors, configs } = registries;
  const hasMirrors = (host: string) => Boolean(mirrors.get(host)?.endpoints.length);
  if (!hasMirrors('*')) return [];

  const mirrorHosts = [...mirrors.values()].flatMap(({ endpoints }) => endpoints.map(({ host }) => host));
  return [...configs.keys()].filter(
    (host) => skipsWildcard(registries, host) && !hasMirrors(host) && !mirrorHosts.includes(host),
  );
}

/** Reads the file for every pull, so a change needs no restart. */
export class RegistriesFile {
  readonly #path: string | undefined;
  #last = { text: '', registries: noRegistries };

  constructor(path: string | undefined) {
    this.#path = path;
  }

  /** A missing file is empty. Throws ImageError 'ImagePull' for an invalid one: ignoring it would bypass the mirrors. */
  read(): Registries {
    try {
      const { text, problem } = decodeText(this.#path ? readFileSync(this.#path) : new Uint8Array());
      if (problem !== undefined) throw new Error(problem);
      if (text !== this.#last.text) this.#last = { text, registries: parseRegistries(text) };
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw new ImageError('ImagePull', `${this.#path}: ${errorMessage(error)}`);
      this.#last = { text: '', registries: noRegistries };
    }
    return this.#last.registries;
  }

  /** The last valid content. A mistake in the file must not stop images that the node already has. */
  lastValid(): Registries {
    try {
      return this.read();
    } catch {
      // The next pull reports it.
      return this.#last.registries;
    }
  }
}

/** Throws an Error that names the field. It never quotes a value, which may be a password. */
export function parseRegistries(text: string): Registries {
  const ignored: string[] = [];
  const file = knownFields(yamlOf(text), 'the file', ['mirrors', 'configs', 'auths'], ignored, 'mirrors');
  if (Object.keys(fieldsOf(file.auths, 'auths')).length > 0) ignored.push('auths is obsolete; use configs.HOST.auth');

  const mirrors = new Map<string, Mirror>();
  for (const { host, path, value } of hostEntries(file.mirrors, 'mirrors', ignored)) {
    const mirror = parseMirror(value, path, ignored);
    if (mirror.endpoints.length > 0 || !mirrors.has(host)) mirrors.set(host, mirror);
  }

  const configs = new Map<string, HostConfig>();
  for (const { host, path, value } of hostEntries(file.configs, 'configs', ignored)) {
    const { credentials, tls } = parseConfig(value, path, host, ignored);
    const ofAlias = configs.get(host);
    configs.set(host, { credentials: credentials ?? ofAlias?.credentials, tls: tls ?? ofAlias?.tls });
  }
  return { mirrors, configs, ignored };
}

/** A host may occur repeatedly, since Docker Hub and the wildcard have several names. */
function hostEntries(section: unknown, name: string, ignored: string[]): { host: string; path: string; value: unknown }[] {
  return Object.entries(fieldsOf(section, name)).flatMap(([key, value]) => {
    if (/^(\*|[\w.:[\]-]+)$/.test(key))
      return { host: key === '_default' ? '*' : registryOf(key), path: `${name}.${key}`, value };

    ignored.push(`${name} has the key "${key.slice(key.lastIndexOf('@') + 1)}", which is not a host, host:port or "*"`);
    return [];
  });
}

function yamlOf(text: string): unknown {
  try {
    return readYaml(text, { unquoted: true }).value;
  } catch (error) {
    // The parser's message may quote the text, and ours ends up in the Events of pods.
    const line = error instanceof YamlProblem && error.line;
    const fence = /^```/m.test(text) ? '; remove the lines that start with ```' : '';
    const fix = lookalikeSpaces(text) || fence || '; put values with special characters in quotes';
    throw new Error(`invalid YAML${line ? ` in line ${line}` : ''}${fix}`);
  }
}

function parseMirror(value: unknown, path: string, ignored: string[]): Mirror {
  const { endpoint, rewrite } = knownFields(value, path, ['endpoint', 'rewrite'], ignored, 'endpoint');
  const list = endpoint ?? [];
  if (!Array.isArray(list)) throw new Error(`${path}.endpoint must be a list`);
  const endpoints = list.map((each, index) => {
    const text = textOf(each, `${path}.endpoint[${index}]`) ?? '';
    const url = URL.parse(text.includes('://') ? text : `https://${text}`);
    if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password || url.search || url.hash) {
      throw new Error(`${path}.endpoint[${index}] must be a host, host:port, or URL without credentials and query`);
    }
    if (registryOf(url.host) === 'docker.io') url.host = 'registry-1.docker.io';
    const [host = ''] = text.replace(/^\w+:\/\//, '').split('/');
    return { api: url.origin + (trimTrailingSlashes(url.pathname) || '/v2'), host };
  });
  const rewrites = Object.entries(fieldsOf(rewrite, `${path}.rewrite`)).map(([pattern, replacement]) => {
    const parsed = parseRewrite(pattern, textOf(replacement, `${path}.rewrite.${pattern}`) ?? '');
    if (typeof parsed === 'string') throw new Error(`${path}.rewrite: ${parsed}`);
    return parsed;
  });
  return { endpoints, rewrites };
}

function parseConfig(value: unknown, path: string, host: string, ignored: string[]): HostConfig {
  const { auth, tls } = knownFields(value, path, ['auth', 'tls'], ignored);
  const credentials = parseAuth(auth, `${path}.auth`, host, ignored);
  if (credentials && host === '*') ignored.push(`${path}.auth would send the credentials to every registry; name the host`);
  return { credentials: host === '*' ? undefined : credentials, tls: parseTls(tls, `${path}.tls`, ignored) };
}

function parseAuth(value: unknown, path: string, host: string, ignored: string[]): PullCredentials | undefined {
  const fields = textsOf(value, path, ['username', 'password', 'auth', 'identity_token'], ignored);
  const [, encodedUser, encodedPassword] = /^([^:]*):(.*)$/s.exec(Buffer.from(fields.auth ?? '', 'base64').toString()) ?? [];
  if (fields.auth && encodedUser === undefined) throw new Error(`${path}.auth must be USER:PASSWORD in base64`);
  const [username, password = ''] = fields.username
    ? [fields.username, fields.password]
    : fields.identity_token
      ? [identityTokenUser, fields.identity_token]
      : [encodedUser, encodedPassword];
  if (username === undefined && fields.password) throw new Error(`${path}.password needs a username`);
  if (username === undefined) return undefined;
  // Nodes with the same credentials share private images. They send each other this id, so it must not reveal the password.
  return { username, password, secret: scryptSync(password, `${host} ${username}`, 32).toString('hex') };
}

function parseTls(value: unknown, path: string, ignored: string[]): RegistryTls | undefined {
  const fields = textsOf(value, path, ['ca_file', 'cert_file', 'key_file', 'insecure_skip_verify'], ignored);
  const { ca_file: caFile, cert_file: certFile, key_file: keyFile, insecure_skip_verify: skip = 'false' } = fields;
  if (!/^(true|false|yes|no|y|n|on|off)$/i.test(skip)) throw new Error(`${path}.insecure_skip_verify must be true or false`);
  if (!certFile !== !keyFile) throw new Error(`${path} must have both cert_file and key_file, or neither`);
  const skipVerify = /^(true|yes|y|on)$/i.test(skip);
  return caFile || certFile || skipVerify ? { caFile, certFile, keyFile, skipVerify } : undefined;
}

/** An empty value is an empty mapping. */
function fieldsOf(value: unknown, path: string): Record<string, unknown> {
  if (value === null || value === undefined) return {};
  if (typeof value !== 'object' || Array.isArray(value) || value instanceof Unquoted)
    throw new Error(`${path} must be a mapping`);
  return value as Record<string, unknown>;
}

/**
 * Unknown fields are ignored, as in k3s, unless `essential` is missing. One of them is then probably a misspelling of it, and
 * pulls would bypass the mirrors.
 */
function knownFields(
  value: unknown,
  path: string,
  known: readonly string[],
  ignored: string[],
  essential?: string,
): Record<string, unknown> {
  const fields = fieldsOf(value, path);
  for (const key of Object.keys(fields).filter((each) => !known.includes(each))) {
    // Without a space after the colon, the value is part of the key.
    const problem = `${path} has the unknown field "${key.replace(/:.*/s, ':…')}"; the fields are ${known.join(', ')}`;
    if (essential && !fields[essential]) throw new Error(problem);
    ignored.push(problem);
  }
  return Object.fromEntries(Object.entries(fields).filter(([key]) => known.includes(key)));
}

function textsOf(value: unknown, path: string, known: readonly string[], ignored: string[]): Record<string, string | undefined> {
  const fields = Object.entries(knownFields(value, path, known, ignored));
  return Object.fromEntries(fields.map(([key, field]) => [key, textOf(field, `${path}.${key}`)]));
}

/** A password such as 012345 stays as it is written. */
function textOf(value: unknown, path: string): string | undefined {
  if (value instanceof Unquoted) return value.text;
  if (typeof value === 'string' || value === null) return value || undefined;
  throw new Error(`${path} must be a string`);
}

/** The rewrite, or why the pattern is invalid. */
export function parseRewrite(pattern: string, replacement: string): Rewrite | string {
  return patternComplaint(pattern) ?? { ...nativePattern(pattern), replacement };
}
