/** The implementation of each Kong plugin, by name. Pure. Source: Kong's documentation, "Plugins". */

import { ownProperty } from '../../lib/collections/own-property.ts';
import { asId, asName, asText, isCidr } from '../checked.ts';
import { addRate, admit, changeHeaders, type Draft, headerChange, refuse } from '../route-options.ts';
import { accessListIn, type Fields, realmIn, textIn, textsIn, wholeIn } from '../values.ts';
import { corsOf } from './cors.ts';
import { transform } from './transformations.ts';

/** Returns the reason if unsupported, or throws RoutingError. */
type Setting = (config: Fields, draft: Draft) => string | undefined;

const harmless: Setting = () => undefined;
const anonymously = 'allows anonymous access, which is not supported';
const groupsIn = (value: unknown, field: string) => (value ? { groups: accessListIn(value, field) } : {});

export const ratePeriods = { second: 1, minute: 60, hour: 3_600, day: 86_400 };
const units: Record<string, number | undefined> = { bytes: 1, kilobytes: 2 ** 10, megabytes: 2 ** 20 };

/** User lists get their names after all plugins have been read. */
export const unnamedList = asId('unnamed');

export const settings: Record<string, Setting | undefined> = {
  'ip-restriction': ({ allow, deny, whitelist, blacklist }, draft) => {
    const [known, others] = [accessListIn(allow ?? whitelist, 'allow'), accessListIn(deny ?? blacklist, 'deny')];
    if (known.length + others.length === 0 || !known.every(isCidr) || !others.every(isCidr))
      return 'requires allow or deny to be a list of IP addresses or CIDRs';
    if (known.length > 0) admit(draft, known);
    if (others.length > 0) refuse(draft, others);
    return undefined;
  },
  'basic-auth': ({ anonymous, hide_credentials, realm }, draft) => {
    if (anonymous) return anonymously;
    draft.backendOptions.login = {
      users: unnamedList,
      realm: realmIn(realm, 'service'),
      header: asName('X-Credential-Identifier'),
      namesConsumer: true,
    };
    if (hide_credentials === true) changeHeaders(draft, 'request', [headerChange('del', 'Authorization')]);
    return undefined;
  },
  'key-auth': ({ anonymous, key_names, key_in_header, key_in_query, key_in_body, hide_credentials, run_on_preflight }, draft) => {
    if (anonymous) return anonymously;
    if (key_in_body === true) return 'sets key_in_body, which is not supported';
    const names = Array.isArray(key_names) ? textsIn(key_names) : ['apikey'];
    if (names.length === 0 || names.length > 10 || !names.every((one) => /^[\w-]+$/.test(one)))
      return 'has key_names that are not valid header names';
    draft.backendOptions.key = {
      list: unnamedList,
      names: names.map(asName),
      locations: [...(key_in_header === false ? [] : ['header' as const]), ...(key_in_query === false ? [] : ['query' as const])],
      ...(hide_credentials === true ? { hides: true } : {}),
      ...(run_on_preflight === false ? { exceptOptions: true } : {}),
    };
    return undefined;
  },
  acl: ({ allow, deny, whitelist, blacklist }, draft) => {
    const [known, others] = [groupsIn(allow ?? whitelist, 'allow'), groupsIn(deny ?? blacklist, 'deny')];
    if (!known.groups && !others.groups) return 'lists no groups';
    Object.assign(draft.consumers!, known, others.groups ? { denied: others.groups } : {});
    return undefined;
  },
  cors: (config, { backendOptions }) => {
    const cors = corsOf(config);
    if (typeof cors === 'string') return cors;
    backendOptions.cors = cors;
    return undefined;
  },
  'request-size-limiting': ({ allowed_payload_size, size_unit }, { backendOptions }) => {
    const unit = ownProperty(units, textIn(size_unit) ?? 'megabytes');
    if (!unit) return 'has an unknown size_unit';
    const most = Math.min((wholeIn(allowed_payload_size) ?? 128) * unit, Number.MAX_SAFE_INTEGER);
    backendOptions.bodyBytesMax = Math.min(most, backendOptions.bodyBytesMax ?? most);
    return undefined;
  },
  'request-transformer': (config, draft) => transform(config, draft, 'request'),
  'response-transformer': (config, draft) => transform(config, draft, 'response'),
  redirect: ({ status_code, location, keep_incoming_path }, { backendOptions }) => {
    const status = wholeIn(status_code) ?? 301;
    const to = textIn(location) ?? '';
    if (![301, 302, 303, 307, 308].includes(status)) return 'has a status_code other than 301, 302, 303, 307 or 308';
    const [, start] = /^(https?:\/\/[\w.:[\]-]+)(\/[^\s$"'\\\p{Cc}]{0,2000})?$/u.exec(to) ?? [];
    if (!start) return 'has a location that is not a URL';
    backendOptions.answer =
      keep_incoming_path === true ? { status, location: asText(start), keepsPath: true } : { status, location: asText(to) };
    return undefined;
  },
  /** Each node counts separately, per client IP address, and only for the shortest period. */
  'rate-limiting': (config, draft) => {
    for (const [name, seconds] of Object.entries(ratePeriods)) {
      const most = wholeIn(config[name]);
      if (!most) continue;
      addRate(draft, { most, seconds });
      break;
    }
    return undefined;
  },
  ...Object.fromEntries(
    [
      ...['correlation-id', 'datadog', 'file-log', 'http-log', 'loggly', 'opentelemetry', 'prometheus'],
      ...['proxy-cache', 'response-ratelimiting', 'statsd', 'syslog', 'tcp-log', 'udp-log', 'zipkin'],
    ].map((name) => [name, harmless]),
  ),
};

export const hasNoEffect = (plugin: string): boolean => settings[plugin] === harmless;

/** Whether the plugin restricts no access. */
export const isMild = (plugin: string) =>
  hasNoEffect(plugin) || ['rate-limiting', 'request-transformer', 'response-transformer'].includes(plugin);
