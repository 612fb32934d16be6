/** Generates the limits on requests, and the tables that count them. Pure. */
import { backendName } from '../../routing/backend-name.ts';
import type { BackendOptions, RoutedBackend } from '../../routing/model.ts';
import type { HaproxySettings } from './haproxy-settings.ts';
import { root } from './haproxy-streams.ts';

const section = 'rates';

/** The name stays while the owner and the period do, and with it the counts. */
const tablesOf = ({ rates = [], limitOwner }: BackendOptions) =>
  rates.map((rate, index) => ({ ...rate, table: backendName(['rate'], [limitOwner, index, rate.seconds]) }));

/** Refused requests do not count, so a client that is too fast still gets its rate. */
export function limitLines(options: BackendOptions): string[] {
  const { underWayMax } = options;
  const tables = tablesOf(options);
  return [
    ...tables.flatMap(({ table, most, status = 429, exempt = [] }, index) => [
      ...exempt.map((range) => `acl unlimited_${index} src ${range}`),
      `http-request track-sc${index} src table ${section}/${table}${exempt.length > 0 ? ` unless unlimited_${index}` : ''}`,
      `http-request deny deny_status ${status} if { sc_gpc0_rate(${index}) ge ${most} }`,
    ]),
    ...tables.map((_, index) => `http-request sc-inc-gpc0(${index})`),
    ...(underWayMax ? [`http-request deny deny_status 429 if { be_conn gt ${underWayMax} }`] : []),
  ];
}

/**
 * At a reload, the old process sends the tables of its local peer to the new one. It connects from within the chroot, and the new one
 * binds outside of it, which only a prefix allows. That applies to each later `bind`, so this text must come last.
 *
 * A process that no predecessor has taught passes nothing on for 5 s. So the section always exists, for which it needs a table.
 */
export function rateTablesText(
  backends: readonly RoutedBackend[],
  { inner, uid }: Pick<HaproxySettings, 'inner' | 'uid'>,
): string {
  const lines = backends
    .flatMap(({ backendOptions }) => tablesOf(backendOptions))
    .map(({ table, seconds }) => `  table ${table} type ipv6 size 100k expire ${seconds}s store gpc0_rate(${seconds}s)\n`);
  return `
global
  unix-bind prefix ${root}

peers ${section}
  default-bind mode 600 ${uid === undefined ? 'user haproxy' : `uid ${uid}`}
  peer "$HAPROXY_LOCALPEER" unix@${inner}-rates
  table unused type ipv6 size 1
${[...new Set(lines)].sort().join('')}`;
}
