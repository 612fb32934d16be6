/** The habits of real registries and networks, for pull-oracle.ts. Each gets its own host, with a registry that has `team/app:1`. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { type BuiltImage, entry, hardLink, image, layer, symbolicLink } from './image-fixtures.ts';

export interface Exchange {
  request: IncomingMessage;
  response: ServerResponse;
  url: URL;
  /** What an ordinary registry would answer. */
  body: Buffer;
  headers: Record<string, string | number>;
}

export interface Habit {
  /** Returns a true value if it has responded. */
  answer?: (exchange: Exchange) => unknown;
  /** `file`: a tar entry that makes the image unique. */
  image?: (file: Buffer) => BuiltImage;
  /** These are named by their SHA-512. `tar`: the layer in the config. `manifest`: in the image's name. */
  sha512?: 'manifest' | 'config' | 'layer' | 'tar';
  /** The `urls` of its layer. */
  urls?: (host: string, digest: string) => string[];
  /** The tag names an index. It lists an image for another architecture, then the right one, with these platforms. */
  index?: [other: object | undefined, own: object | undefined];
  /** The client's `ca_file`. Default: the root. */
  trusts?: 'issuer' | 'leaf' | 'stranger';
  hasLogin?: true;
  /** `dead` drops all packets, and `unresolved` has no address. Any other mirror answers by itself. */
  mirror?: 'dead' | 'unresolved' | Habit['answer'];
  lookupMs?: number;
  /** The node has an older image by this tag, from before the habit began. */
  hasMoved?: true;
  /** Default: both pull the image. */
  expected?: { containerd: Outcome; kontiki: Outcome };
  isLong?: true;
}

/** `unchecked`: the older image, with a report that names the registry. */
export type Outcome = 'pulled' | 'refused' | 'unchecked' | 'wrong image';

export const login = { username: 'ann', password: 'secret' };
export const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
const basic = `Basic ${btoa(`${login.username}:${login.password}`)}`;
const ownScope = 'repository:team/app:pull';
const bothRefuse = { containerd: 'refused', kontiki: 'refused' } as const;

const isBlob = ({ url }: Exchange) => url.pathname.includes('/blobs/');
const isLayer = ({ body }: Exchange) => body[0] === 0x1f;
const status =
  (code: number) =>
  ({ response }: Exchange) =>
    response.writeHead(code).end();
const page = ({ response }: Exchange) => response.writeHead(200, { 'content-type': 'text/html' }).end('<h1>Sign in</h1>');
const built =
  (platform: Record<string, string>) =>
  (file: Buffer): BuiltImage =>
    image([layer(file)], {}, { architecture, ...platform });
const above = (...entries: Buffer[]): Habit => ({
  image: (file) => image([layer(file), Buffer.concat(entries)], {}, { architecture }),
});
const refusedAbove = (...entries: Buffer[]): Habit => ({ ...above(...entries), expected: bothRefuse });
const raw =
  (head: (body: Buffer) => string, frame = (body: Buffer) => body) =>
  ({ request, body, url }: Exchange) =>
    url.pathname.includes('/blobs/') &&
    request.socket.end(
      Buffer.concat([Buffer.from(`HTTP/1.1 200 OK\r\nConnection: close\r\n${head(body)}\r\n\r\n`), frame(body)]),
    );
const chunked = (body: Buffer) =>
  Buffer.concat([Buffer.from(`${body.length.toString(16)}\r\n`), body, Buffer.from('\r\n0\r\n\r\n')]);

interface TokenService {
  scheme?: string;
  scope?: string;
  /** Default: to every GET for the repository's scope. */
  grants?: (exchange: Exchange, form: URLSearchParams) => boolean;
  granted?: object;
}

function tokens({ scheme = 'https', scope = ownScope, grants, granted = { token: 't' } }: TokenService): Habit['answer'] {
  return async (exchange) => {
    const { request, response, url } = exchange;
    if (url.pathname === '/token') {
      const form = new URLSearchParams((await request.toArray()).join(''));
      const isGranted = grants?.(exchange, form) ?? url.searchParams.getAll('scope').includes(ownScope);
      return isGranted ? response.end(JSON.stringify(granted)) : response.writeHead(405).end();
    }

    const challenge = `Bearer realm="${scheme}://auth.${url.host}/token",service="registry",scope="${scope}"`;
    return request.headers.authorization !== 'Bearer t' && response.writeHead(401, { 'www-authenticate': challenge }).end();
  };
}

const sentLogin = ({ request }: Exchange, form: URLSearchParams) =>
  request.headers.authorization === basic || form.get('password') === login.password;

const storage =
  (scheme: string, query = '') =>
  (exchange: Exchange) => {
    const { response, url } = exchange;
    const location = `${scheme}://storage.${url.host}${url.pathname}?${query}`;
    return isBlob(exchange) && !url.host.startsWith('storage.') && response.writeHead(307, { location }).end();
  };

export const habits: Record<string, Habit> = {
  'an ordinary registry': {},

  'ca_file has the issuing CA': { trusts: 'issuer' },
  "ca_file has the server's certificate": { trusts: 'leaf' },
  'ca_file has another CA': { trusts: 'stranger', expected: bothRefuse },

  'anonymous tokens': { answer: tokens({}) },
  'a wrong scope in the challenge': { answer: tokens({ scope: 'repository:app:pull' }) },
  'an empty token beside an access token': { answer: tokens({ granted: { token: '', access_token: 't' } }) },
  'tokens for a login': { hasLogin: true, answer: tokens({ grants: sentLogin, granted: { access_token: 't' } }) },
  'tokens only by POST': {
    hasLogin: true,
    answer: tokens({ grants: (_, form) => form.get('password') === login.password, granted: { access_token: 't' } }),
  },
  'anonymous tokens without TLS': { answer: tokens({ scheme: 'http' }) },
  'anonymous tokens without TLS, and a needless login': { hasLogin: true, answer: tokens({ scheme: 'http' }) },
  'a token service wants the password without TLS, which would expose it': {
    hasLogin: true,
    answer: tokens({ scheme: 'http', grants: sentLogin, granted: { access_token: 't' } }),
    expected: { containerd: 'pulled', kontiki: 'refused' },
  },
  'Basic authentication': {
    hasLogin: true,
    answer: ({ request, response }) =>
      request.headers.authorization !== basic && response.writeHead(401, { 'www-authenticate': 'Basic realm="r"' }).end(),
  },

  'blobs on another host, with a long signature': { answer: storage('https', 's'.repeat(8_000)) },
  'blobs on a host without TLS': { answer: storage('http') },

  'no HEAD': { answer: (exchange) => exchange.request.method === 'HEAD' && status(405)(exchange) },
  'no digest header': { answer: ({ headers }) => void delete headers['docker-content-digest'] },
  'Content-Length beside chunks': {
    answer: raw((body) => `Content-Length: ${body.length}\r\nTransfer-Encoding: chunked`, chunked),
  },
  'a folded header': { answer: raw((body) => `Via: a,\r\n b\r\nContent-Length: ${body.length}`) },
  'blobs that end with the connection': { answer: raw(() => 'Via: proxy') },
  'a proxy that compresses': {
    answer: (exchange) =>
      isBlob(exchange) && exchange.response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(exchange.body)),
  },

  "the build host's variant in the config": { image: built({ variant: 'v8' }) },
  'another architecture in the config, without an index': { image: built({ architecture: 'wasm' }) },
  'an index in upper case': { index: [undefined, { os: 'Linux', architecture: architecture.toUpperCase() }] },
  'an index without platforms': { index: [undefined, undefined], expected: bothRefuse },
  'an index for other platforms': {
    index: [
      { os: 'linux', architecture: 'wasm' },
      { os: 'windows', architecture },
    ],
    expected: bothRefuse,
  },
  'a tar whose last padding is cut': { image: (file) => image([file.subarray(0, -100)], {}, { architecture }) },
  'a tar of no bytes': { image: (file) => image([layer(file), Buffer.alloc(0)], {}, { architecture }) },
  'a hard link to a file of a lower layer': refusedAbove(hardLink('link', 'name')),
  'a tar that ends within a file': refusedAbove(entry('file', 'x'.repeat(2_000)).subarray(0, 1_500)),
  'a tar that ends within a header': refusedAbove(entry('one'), entry('two').subarray(0, 300)),
  'a tar with a wrong checksum': refusedAbove(Buffer.concat([Buffer.from('x'), entry('file').subarray(1)])),
  'a tar with a malformed pax header': refusedAbove(entry('pax', 'nonsense', { type: 'x' }), entry('file')),
  'a tar with an unknown type of entry': refusedAbove(entry('file', '', { type: 'M' })),
  'a tar with a file as its root': above(entry('.')),
  'a tar with a whiteout of its parent': refusedAbove(entry('dir/'), entry('dir/.wh...')),
  'a tar with a whiteout without a name': refusedAbove(entry('dir/'), entry('dir/.wh.')),
  'a tar with a loop of links': refusedAbove(symbolicLink('a', 'b'), symbolicLink('b', 'a'), entry('a/file')),
  'a tar with a file below a file': refusedAbove(entry('file'), entry('file/file')),
  'a tar with a huge device number': above(entry('device', '', { type: '3', deviceMajor: 5_000 })),
  'a layer that is no tar': refusedAbove(Buffer.from('no tar'.repeat(200))),

  'SHA-512 in the name': { sha512: 'manifest', expected: bothRefuse },
  'SHA-512 for the config': { sha512: 'config', expected: bothRefuse },
  'SHA-512 for a layer': { sha512: 'layer', expected: bothRefuse },
  'SHA-512 in the config': { sha512: 'tar', expected: bothRefuse },

  'a layer that is only at its URL': {
    urls: (host, digest) => [`http://files.${host}/gone`, `http://files.${host}/${digest}`],
    answer: (exchange) => isBlob(exchange) && isLayer(exchange) && status(404)(exchange),
  },
  'a layer that is not at its URL': { urls: (host) => [`http://files.${host}/gone`] },

  'a mirror that lacks the image': { hasMoved: true, mirror: status(404) },
  'a mirror that fails': { hasMoved: true, mirror: status(503) },
  'a mirror that lacks the layers': { mirror: (exchange) => isLayer(exchange) && status(404)(exchange) },
  'a mirror that answers with HTML': { hasMoved: true, mirror: page, expected: { containerd: 'refused', kontiki: 'pulled' } },
  'a mirror without an address': { hasMoved: true, mirror: 'unresolved' },
  'a dead mirror': { hasMoved: true, mirror: 'dead', isLong: true },
  'a registry that is down, behind a mirror that lacks the image': {
    hasMoved: true,
    mirror: status(404),
    answer: ({ request }) => request.socket.destroy(),
    expected: { containerd: 'refused', kontiki: 'unchecked' },
  },

  'a slow name server': { hasMoved: true, lookupMs: 5_500 },
  'a slow answer for the tag': { hasMoved: true, answer: ({ request }) => request.method === 'HEAD' && sleep(5_500) },
  'a first answer after 50 s': {
    hasMoved: true,
    answer: ({ request }) => request.method === 'HEAD' && sleep(50_000),
    expected: { containerd: 'pulled', kontiki: 'unchecked' },
    isLong: true,
  },
  'layers that are scanned first': { answer: (exchange) => isLayer(exchange) && sleep(50_000), isLong: true },
};

export const uniqueFile = (name: string): Buffer => entry('name', name);
