/** Host and port of a peer address. Pure. */
export interface Endpoint {
  host: string;
  port: number;
}

/** Takes `host:port`, `[IPv6]:port` or a multiaddr. Undefined for anything else. */
export function endpointOf(address: string): Endpoint | undefined {
  const [, host, port] =
    /^\/(?:ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d{1,5})(?:\/|$)/.exec(address) ??
    /^\[([\da-f:]+)\]:(\d{1,5})$/i.exec(address) ??
    /^([^:/\s]+):(\d{1,5})$/.exec(address) ??
    [];
  return host !== undefined && Number(port) <= 65_535 ? { host, port: Number(port) } : undefined;
}
