/** Parses and validates annotation values, which end up in the proxy configuration. Pure. */
import { parseGoBool } from '../machinery/values/go-format.ts';
import { asLine, asText, type Cidr, isCidr } from './checked.ts';
import { addressIn, pageIn, templateIn } from './external-auth.ts';
import type { BackendProtocol, HeaderChange } from './model.ts';
import { admit, changeHeaders, type Draft, headerChange, refuse } from './route-options.ts';
import type { UsersForm } from './users.ts';

/** Applies a value to the draft, or returns false. It may also throw RoutingError. */
export type Reader = (value: string, draft: Draft) => boolean;

type Part = 'backendOptions' | 'cors' | 'login' | 'canary' | 'forwardAuth' | 'limits' | 'cookie';

/** `read` returns undefined for invalid values. */
export const set = <P extends Part, K extends keyof Draft[P]>(
  part: P,
  key: K,
  read: (value: string) => Draft[P][K] | undefined,
): Reader => {
  return (value, draft) => {
    const found = read(value);
    if (found !== undefined) draft[part][key] = found;
    return found !== undefined;
  };
};

/** The original controllers are written in Go, and also accept `True` and `1`. */
export const flag =
  (use: (isOn: boolean, draft: Draft) => void): Reader =>
  (value, draft) => {
    const isOn = parseGoBool(value);
    if (isOn !== undefined) use(isOn, draft);
    return isOn !== undefined;
  };

export const matching =
  <T>(form: RegExp, as: (text: string) => T) =>
  (value: string): T | undefined =>
    form.test(value) ? as(value) : undefined;
export const count = (value: string) => (/^\d{1,9}$/.test(value) ? Number(value) : undefined);
export const seconds = (value: string) => (/^\d{1,6}s?$/.test(value) ? Number.parseInt(value, 10) : undefined);
export const oneLine = matching(/^\P{Cc}+$/u, asText);

export function listOf(value: string, isGood: (item: string) => boolean): string[] | undefined {
  const items = value.split(',').map((item) => item.trim());
  return items.every(isGood) ? items : undefined;
}

/** Parses an nginx size: 512, 8k, 20m, 1g. 0 means unlimited. */
export function bytes(value: string): number | undefined {
  const [, number, unit = ''] = /^(\d{1,9})([kmg]?)$/i.exec(value) ?? [];
  if (number === undefined) return undefined;
  return Number(number) * { '': 1, k: 2 ** 10, m: 2 ** 20, g: 2 ** 30 }[unit.toLowerCase() as '' | 'k' | 'm' | 'g'];
}

/** Backends have one timeout for reads and writes: the longer one, so that neither expires early. */
export const timeout: Reader = (value, { backendOptions }) => {
  const found = seconds(value);
  if (found !== undefined) backendOptions.answerSeconds = Math.max(found, backendOptions.answerSeconds ?? 0);
  return found !== undefined;
};

export const ranges =
  (use: (draft: Draft, found: Cidr[]) => void): Reader =>
  (value, draft) => {
    const found = value.split(',').map((item) => item.trim());
    if (!found.every(isCidr)) return false;
    use(draft, found);
    return true;
  };
export const allowList = ranges(admit);
export const denyList = ranges(refuse);

const secretReference = /^([\w.-]+\/)?[\w.-]{1,253}$/;

/** `demanded`: the value that enables this form of password authentication. */
export const authType =
  (demanded: string, form: UsersForm = 'auth-file'): Reader =>
  (value, { login, prefix }) => {
    login.wanted = `${prefix}auth-secret`;
    if (form !== 'auth-file') login.form = form;
    return value === demanded;
  };
export const authSecret: Reader = (value, { login }) => {
  // Two different Secrets conflict.
  if (!secretReference.test(value) || (login.secret && login.secret !== value)) return false;
  login.secret = value;
  return true;
};
export const clientCas: Reader = (value, draft) => {
  if (!secretReference.test(value)) return false;
  draft.caCertificates = { wanted: `${draft.prefix}auth-tls-secret`, secret: value };
  return true;
};
/** Optional client certificates are unsupported: pods would have to decide. */
export const clientCheck: Reader = (value, draft) => {
  if (value === 'off') draft.anyClient = true;
  return ['on', 'off'].includes(value);
};
/** For controllers where naming the Secret alone enables basic auth. */
export const usersSecret: Reader = (value, draft) => {
  Object.assign(draft.login, { wanted: `${draft.prefix}auth-secret`, form: 'any' });
  return authSecret(value, draft);
};
export const authRealm = set('login', 'realm', matching(/^[^\p{Cc}"\\]{1,200}$/u, asLine));

/** The URL of an external auth server. */
export const authUrl: Reader = (value, { forwardAuth }) => {
  const address = addressIn(value.replace(/\$\{(\w+)\}/g, '$$$1'), ['$host', '$http_host']);
  const path = address && templateIn(address.path);
  if (path) Object.assign(forwardAuth, { address, path });
  return path !== undefined;
};
export const signInPage = set('forwardAuth', 'page', (value) => (pageIn(value) ? value : undefined));

export const toTls = flag((isOn, draft) => {
  draft.toTls = isOn || (draft.toTls ?? false);
});

const protocols: Record<string, BackendProtocol | 'http' | undefined> = {
  HTTP: 'http',
  HTTPS: 'https',
  GRPC: 'h2c',
  GRPCS: 'h2',
  H1: 'http',
  'H1-SSL': 'https',
  H2: 'h2c',
  'H2-SSL': 'h2',
  H2C: 'h2c',
};
export const protocolOf = (name: string) => protocols[name.toUpperCase()];
export const protocol: Reader = (value, { backendOptions }) => {
  const found = protocolOf(value);
  if (found && found !== 'http') backendOptions.protocol = found;
  return found !== undefined;
};

/** Redirects all requests; a trailing `$request_uri` stands for the path and query. */
export const redirect =
  (status: number): Reader =>
  (value, { backendOptions }) => {
    const location = value.replace(/\$request_uri$/, '');
    if (!/^(https?:\/\/|\/)[^\s$"'\\\p{Cc}]{0,2000}$/u.test(location)) return false;
    backendOptions.answer = { status, location: asText(location), ...(location === value ? {} : { keepsPath: true }) };
    return true;
  };

/** Lines such as `X-Name value` or `X-Name: value`. */
export const headers =
  (direction: 'request' | 'response', verb: 'set' | 'add' = 'set'): Reader =>
  (value, draft) => {
    const lines = value.split('\n').filter((line) => line.trim());
    const changes = lines.flatMap((line): HeaderChange[] => {
      const [, name, quoted, text] = /^([\w-]+)(?::|\s)\s*(?:"(.*)"|(\S.*))$/.exec(line.trim()) ?? [];
      const found = quoted ?? text;
      return name && found && oneLine(found) && !found.includes('%[') ? [headerChange(verb, name, found)] : [];
    });
    if (changes.length < lines.length) return false;
    changeHeaders(draft, direction, changes);
    return true;
  };
