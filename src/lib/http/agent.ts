/** An agent of node:http that connects directly or through a proxy. */
import http from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connectTcp, type TcpTarget } from '../net/connect-tcp.ts';
import { connectToProxy, isSocks, openTunnel, type ProxyAddress, secured } from './tunnel.ts';

/** What the agent reads from a request's options. Node.js hides `signal` from it. */
export interface Connecting {
  connectSignal?: AbortSignal;
}

type Connected = (error: Error | null, connection?: Duplex) => void;

/** A connection that takes longer, with its tunnel and TLS handshake, fails. */
const connectMsMax = 30_000;

/** For the servers that have the protocol of `server`. Throws for a proxy that is not HTTP, HTTPS or SOCKS 5. */
export function agentThrough(
  proxy: ProxyAddress | undefined,
  { protocol }: URL,
  options: https.AgentOptions = { keepAlive: true },
): http.Agent {
  const isSecure = protocol === 'https:';
  const httpProxy = proxy instanceof URL && !isSocks(proxy) ? proxy : undefined;
  if (httpProxy && !/^https?:$/.test(httpProxy.protocol)) throw new Error(`unsupported proxy scheme ${httpProxy.protocol}//`);
  // Most proxies allow tunnels only to port 443, so plain requests are forwarded.
  const forwarder = isSecure ? undefined : httpProxy;

  async function open(target: TcpTarget, signal: AbortSignal): Promise<Socket> {
    if (forwarder) return connectToProxy(forwarder, signal);

    const host = target.host.replace(/^\[|\]$/g, '');
    const server = new URL(`${protocol}//${host.includes(':') ? `[${host}]` : host}:${target.port}`);
    const socket = await (proxy ? openTunnel(proxy, server, signal) : connectTcp(target, signal));
    return isSecure ? secured({ ...target, host, socket }, signal) : socket;
  }

  function createConnection(target: TcpTarget & Connecting, done: Connected): void {
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(new Error(`connection timed out after ${connectMsMax / 1000} s`)), connectMsMax);
    open(target, AbortSignal.any([late.signal, target.connectSignal ?? []].flat()))
      .finally(() => clearTimeout(timer))
      .then((socket) => done(null, socket), done);
  }

  const Agent = isSecure ? https.Agent : http.Agent;
  const agent = new Agent({ ...options, ...(forwarder && { proxyEnv: { HTTP_PROXY: forwarder.href } }) });
  return Object.assign(agent, { createConnection });
}
