/** Times as Kubernetes writes them: RFC 3339 in UTC. */

/** The latest result: each write asks several times within one second. */
let latest = { second: Number.NaN, text: '' };

/** A time in whole seconds, as in metadata and conditions. */
export function timestamp(wallMs: number): string {
  const second = Math.floor(wallMs / 1000);
  if (latest.second !== second) latest = { second, text: `${new Date(wallMs).toISOString().slice(0, 19)}Z` };
  return latest.text;
}

/** A time with six decimals, as in leases and the audit log. */
export function microTimestamp(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, -1)}000Z`;
}
