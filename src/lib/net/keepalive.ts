/**
 * Options for servers whose connections may idle for long, as in a watch or a shell. A client that vanishes without a reset would
 * hold its session forever. Node.js gives up after ten probes within ten seconds, so the delay is what lets sessions survive an outage.
 */
export const tcpKeepalive = { keepAlive: true, keepAliveInitialDelay: 180_000 } as const;
