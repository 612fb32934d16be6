/** Generates the rules for basic auth and API keys, and the headers that identify the consumer to pods. Pure. */
import type { Id } from '../../routing/checked.ts';
import type { KeyDemand, Login } from '../../routing/model.ts';
import { clientHeader } from './client-headers.ts';
import { replaced } from './haproxy-requests.ts';
import { fileFor } from './haproxy-settings.ts';
import { word } from './haproxy-text.ts';

/** Map files from users and keys to their owners. */
export const ownersFile = (list: Id): string => fileFor('owners', list, 'map');
export const keysFile = (list: Id): string => fileFor('keys', list, 'map');

/** Pods trust these headers, so clients must not send them. */
const clearLines = ['x-consumer-', 'x-credential-', 'x-anonymous-consumer'].map(
  (start) => `http-request del-header ${start} -m beg`,
);

export function loginLines({ users, realm, header, namesConsumer }: Login, dir: string): string[] {
  const owner = `http_auth_user,map_str(${dir}/${ownersFile(users)})`;
  return [
    `http-request lua.log-in ${users}`,
    'http-request return status 503 content-type text/plain string "The password could not be checked." unless { var(txn.is_user) -m found }',
    `http-request auth realm ${word(realm)} unless { var(txn.is_user) -m bool }`,
    ...(namesConsumer ? [...clearLines, `http-request set-header X-Consumer-Username %[${owner}]`] : []),
    ...(header ? [`http-request set-header ${header} %[http_auth_user]`] : []),
  ];
}

export function keyLines({ list, names, locations, hides, exceptOptions }: KeyDemand, dir: string): string[] {
  const owner = `var(txn.shown_key),map_str(${dir}/${keysFile(list)})`;
  const captureKey = (name: string, location: 'header' | 'query') => {
    const sample = location === 'header' ? clientHeader(name) : `urlp(${name})`;
    const value = location === 'header' ? sample : `${sample},url_dec(1)`;
    return `http-request set-var(txn.shown_key) ${value} if !{ var(txn.shown_key) -m found } { ${sample} -m found }`;
  };
  const hide = (name: string) => [
    `http-request del-header ${name}`,
    `http-request set-var(txn.rest) ${replaced('query', `(^|&)${name}=[^&]*`, '')} if { urlp(${name}) -m found }`,
    `http-request set-query %[var(txn.rest)] if { urlp(${name}) -m found }`,
  ];
  return [
    ...names.flatMap((name) => locations.map((location) => captureKey(name, location))),
    `http-request return status 401 content-type text/plain string "A valid API key is required." hdr WWW-Authenticate Key if !{ ${owner} -m found }${exceptOptions ? ' !METH_OPTIONS' : ''}`,
    ...clearLines,
    `http-request set-header X-Consumer-Username %[${owner}] if { ${owner} -m found }`,
    ...(hides ? names.flatMap(hide) : []),
  ];
}
