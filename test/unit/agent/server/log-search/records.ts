/** Log records in the CRI format. */
export const hourMs = 3_600_000;
export const startMs = Date.parse('2020-01-01T00:00:00Z');

/** `atMs` counts from `startMs`. */
export const record = (atMs: number, text: string, kind = 'stdout F') =>
  `${new Date(startMs + atMs).toISOString().replace('Z', '000000+00:00')} ${kind} ${text}\n`;
