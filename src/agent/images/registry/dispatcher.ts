/**
 * Connections to registries through proxies, with TLS settings of their own, and to those on this machine. A module of its own, loaded only when it is needed. Its import names
 * what it takes: of a package in CommonJS, `import()` gives a bundle nothing but the default.
 */
import { createSecureContext, getCACertificates } from 'node:tls';
import { Agent, type Dispatcher, ProxyAgent } from 'undici';
import { isLoopback, proxyFor } from '../../../lib/proxy.ts';

interface TlsOptions {
  ca: string | undefined;
  cert: string | undefined;
  key: string | undefined;
  rejectUnauthorized: boolean;
}

/**
 * Decides for each request, since a registry in the local network may redirect to external storage. Of this machine any certificate is good, as
 * for containerd: plain HTTP would do as well. `tls` overrides that.
 */
export function openDispatcher(tls?: TlsOptions): Dispatcher {
  const proxies = new Map<string, Dispatcher>();
  const connect = tls && {
    secureContext: createSecureContext({ cert: tls.cert, key: tls.key, ca: tls.ca && [...getCACertificates(), tls.ca] }),
    rejectUnauthorized: tls.rejectUnauthorized,
  };
  const own = new Agent({ connect: connect ?? { rejectUnauthorized: false } });
  return new Agent({ connect }).compose((direct) => (options, handler) => {
    const target = new URL(String(options.origin));
    if (isLoopback(target)) return own.dispatch(options, handler);
    const proxy = proxyFor(target, process.env)?.href;
    if (proxy === undefined) return direct(options, handler);
    const known = proxies.get(proxy) ?? new ProxyAgent({ uri: proxy, requestTls: connect });
    proxies.set(proxy, known);
    return known.dispatch(options, handler);
  });
}
