/** Generates the requests for a site. Pure. */
import { basicAuthorization, office, password, visitorIp } from './layout.ts';
import type { Dice, Probe } from './site.ts';

/** The paths that generated rules name, with their neighbours. */
const paths = [
  ...['/', '/', '/other', '/app', '/app/', '/app/x', '/app/x/y.php', '/application', '/App/x', '/app/v1', '/app/v1/x'],
  ...['/api', '/api/', '/api/v1', '/api/v2/users', '/api/v10', '/admin', '/admin/x', '/metrics', '/wp-login.php'],
  ...['/static/a.css', '/.git/config'],
];
/** Other spellings of them. */
const oddPaths = ['//app/x', '/app//x', '/x/../app/x', '/app/./x', '/%61pp/x', '/app/a%20b', '/app/a%2Fb', '/app/%c3%a4'];
const queries = ['', '', '', '?q=1', '?debug=1&next=%2Fa%20b'];

/** Headers that only a proxy should set. */
export const forged = {
  'x-forwarded-for': office.ip,
  'x-forwarded-proto': 'https',
  'x-forwarded-host': 'forged.test',
  'x-forwarded-prefix': '/forged',
  'x-forwarded-server': 'forged',
  'x-forwarded-tls-client-cert': 'forged',
  'x-forwarded-uri': '/forged',
  'x-scheme': 'forged',
  'ssl-client-verify': 'SUCCESS',
  forwarded: `for=${office.ip}`,
  x_forwarded_for: office.ip,
  'x.real.ip': office.ip,
  'x-real-ip': office.ip,
  'x-user': 'forged',
  proxy: 'http://forged.test',
};

export const origins = ['https://shop.example.test', 'https://a.b.example.test', 'https://elsewhere.test'];

function headersOf(dice: Dice, method: string): Record<string, string> {
  const cookies = [dice.chance(0.7) ? 'user=ada' : [], dice.chance(0.3) ? dice.pick(['beta=always', 'beta=never']) : []].flat();
  const asksAhead = method === 'OPTIONS' && dice.chance(0.7);

  return {
    'user-agent': 'oracle',
    ...(cookies.length > 0 && { cookie: cookies.join('; ') }),
    ...(dice.chance(0.7) && { authorization: basicAuthorization(dice.chance(0.85) ? password : 'wrong') }),
    ...((asksAhead || dice.chance(0.3)) && { origin: dice.pick(origins) }),
    ...(asksAhead && { 'access-control-request-method': 'PUT', 'access-control-request-headers': 'x-token' }),
    ...(dice.chance(0.3) && { 'x-beta': dice.pick(['always', 'never', 'yes']) }),
    accept: 'text/html',
    'accept-encoding': dice.pick(['gzip', 'identity']),
    ...(dice.chance(0.1) && { x_token: 'underscore' }),
    ...(dice.chance(0.15) && dice.someOf(forged)),
  };
}

/** `hosts`: those that the site's rules match. `aims`: requests paths that they match. */
export function probeOf(dice: Dice, site: string, hosts: readonly string[], aims: readonly string[]): Probe {
  const method = dice.pick(['GET', 'GET', 'GET', 'GET', 'POST', 'POST', 'PUT', 'HEAD', 'OPTIONS', 'DELETE']);
  const path = dice.pick(dice.pick([aims, aims, aims, aims, paths, paths, paths, oddPaths]));
  const host = dice.chance(0.9) ? dice.pick(hosts) : `${dice.pick(['www', 'api', 'deep.www'])}.${site}.test`;
  const bytes = dice.chance(0.03) ? 1_100_000 : dice.pick([10, 1024, 1025, 30_000]);

  return {
    protocol: dice.pick(['http', 'https', 'h2']),
    host: dice.chance(0.9) ? host : dice.pick([host.toUpperCase(), `${host}:8443`, `${host}.`]),
    method,
    target: path + dice.pick(queries),
    headers: headersOf(dice, method),
    source: dice.chance(0.6) ? office.ip : visitorIp,
    ...(method.startsWith('P') && { body: { bytes, isChunked: dice.chance(0.3) } }),
    ...(dice.chance(0.7) && { showsCertificate: true }),
    ...(dice.chance(0.1) && { act: dice.pick(['fails', 'redirects']) }),
  };
}
