/** Serves the dashboard's files, as built by scripts/build.ts, with restrictive security headers. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { brotliCompress } from 'node:zlib';
import type { Exchange } from '../requests/exchange.ts';

const compress = promisify(brotliCompress);
/** A file with a hash in its name never changes. */
const maxAgeSeconds = 365 * 24 * 3_600;

const types: Record<string, string> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** xterm.js draws with style elements, so only the terminal's page allows them. */
const stylesOf = (file: string) => (file === 'terminal.html' ? "'self' 'unsafe-inline'" : "'self'");

interface PageFile {
  type: string;
  body: Buffer;
  /** Compressed on first request. */
  compressed?: Promise<Buffer>;
}

/** The directory is next to the bundle, above its chunks, or in dist/ of the source tree. */
function dir(): string | undefined {
  return ['./ui/', '../ui/', '../../../dist/ui/']
    .map((path) => fileURLToPath(new URL(path, import.meta.url)))
    .find((path) => existsSync(`${path}index.html`));
}

export class DashboardFiles {
  #files: Map<string, PageFile> | undefined;

  /** Read on first request, since most nodes never serve the dashboard. */
  get #all(): Map<string, PageFile> {
    if (this.#files) return this.#files;
    const from = dir();
    const names = from === undefined ? [] : readdirSync(from);
    this.#files = new Map(
      names.map((name) => [
        name,
        { type: types[extname(name)] ?? 'application/octet-stream', body: readFileSync(`${from}${name}`) },
      ]),
    );
    return this.#files;
  }

  /** `nodes`: the CSP sources of other nodes' APIs, to which the dashboard fails over. False if there is no such file. */
  async serve(exchange: Exchange, name: string, nodes: readonly string[]): Promise<boolean> {
    const file = this.#all.get(name);
    if (!file) return false;
    const isPage = name.endsWith('.html');
    exchange.setHeader('cache-control', isPage ? 'no-cache' : `public, immutable, max-age=${maxAgeSeconds}`);
    exchange.setHeader('x-content-type-options', 'nosniff');
    exchange.setHeader('vary', 'accept-encoding');
    if (isPage) for (const [header, value] of Object.entries(pageHeaders(name, nodes))) exchange.setHeader(header, value);
    if (!/\bbr\b/.test(exchange.header('accept-encoding'))) {
      await exchange.send(200, file.type, file.body);
      return true;
    }
    file.compressed ??= compress(file.body);
    const body = await file.compressed;
    exchange.setHeader('content-encoding', 'br');
    await exchange.send(200, file.type, body);
    return true;
  }
}

function pageHeaders(name: string, nodes: readonly string[]): Record<string, string> {
  const rules = [
    "default-src 'none'",
    "script-src 'self'",
    `style-src ${stylesOf(name)}`,
    "img-src 'self' data:",
    `connect-src ${["'self'", ...nodes].join(' ')}`,
    `frame-ancestors ${name === 'terminal.html' ? "'self'" : "'none'"}`,
    "frame-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
  ];
  return {
    'content-security-policy': rules.join('; '),
    'referrer-policy': 'no-referrer',
    'cross-origin-opener-policy': 'same-origin',
  };
}
