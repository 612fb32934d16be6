/** Generates the HTTP frontend for all ports, with its backend lookup, and the frontends for other connections. Pure. */

import type { Routing } from '../../routing/model.ts';
import { failureLogLines, onlyFailuresLines } from './failed-requests.ts';
import { retryRules } from './haproxy-retries.ts';
import { bindLines, checkText, type HaproxySettings, ipv6Id, nameRule, scoped, tlsOptions } from './haproxy-settings.ts';
import type { LocalSubrequestText } from './haproxy-sign-in.ts';
import { namesMap } from './haproxy-spares.ts';
import { isShared, root, streamsText, webSocketPath } from './haproxy-streams.ts';
import { type SuccessorText, successorText } from './haproxy-successor.ts';
import { httpsRedirect, type Lookups } from './lookups.ts';
import { clientRules } from './trusted-proxies.ts';

export const metricsFrontend = ({ metricsSocket }: HaproxySettings) => `
frontend metrics
  bind unix@${metricsSocket} mode 600
  http-request use-service prometheus-exporter
`;

/** The frontends of one scope. `lookups`: how backends are found. */
export function frontendsText(
  routing: Routing,
  lookups: Pick<Lookups, 'quick' | 'rules'>,
  settings: HaproxySettings,
  scope: string | undefined,
  /** Listeners for subrequests to this node's own hosts. */
  here?: LocalSubrequestText,
): string {
  const { ports, streams } = routing;
  const { dir, accessLog, balancers } = settings;
  const inner = scoped(settings.inner, scope);
  const tlsOf = (port: number) => tlsOptions(port, dir, scope);
  const proxies = balancers.length > 0 ? `  tcp-request connection expect-proxy layer4 if { src ${balancers.join(' ')} }\n` : '';
  const binds = ports.flatMap(({ port, web, tls, clients }) => {
    if (!web) return [];
    const check = clients ? ` ${checkText(clients, dir)}` : '';
    const options = tls ? `${tlsOf(port)}${check} alpn h2,http/1.1` : '';
    if (!isShared(port, streams)) return [bindLines(port, options, settings, scope)];
    return [
      `  bind unix@${root}${webSocketPath(inner, port)} mode 600 accept-proxy id ${port} ${options}`.trimEnd().concat('\n'),
    ];
  });
  const parts = {
    listening: binds.join('') + (here?.binds ?? '') + proxies,
    logLines: accessLog ? accessLogLines(dir) : '',
    successor: successorText(ports, settings, scope),
    client: clientRules(routing, settings.trustedProxies ?? [], here?.test),
  };
  const requests = binds.length > 0 ? requestsText(scoped('ingress', scope), lookups, parts) : '';

  const common = (accessLog ? streamLogLines : '') + proxies;
  const plainBinds = (port: number) => bindLines(port, '', settings, scope);
  return requests + streamsText(routing, { inner, common, tlsOptions: tlsOf, binds: plainBinds, scope });
}

/** The nginx log format, plus the backend, the pod and the total time in milliseconds. */
const accessLogLines = (dir: string) => `  log stdout format raw local0
  log-format "%ci - - [%trl] %{+Q,+E}r %ST %B %{+Q,+E}[var(txn.name)] %[be_name,map(${dir}/${namesMap},ingress)] %s %Ta"
`;
/** The log format for TCP connections, with the port. */
const streamLogLines = `  log stdout format raw local0
  log-format "%ci - - [%t] %fp - %B - %b %s %Tt"
`;

const ruleLines = (rules: readonly string[]) => rules.map((rule) => `  ${rule}\n`).join('');

interface RequestParts {
  listening: string;
  logLines: string;
  successor: SuccessorText;
  client: readonly string[];
}

const requestsText = (
  name: string,
  { quick, rules }: Pick<Lookups, 'quick' | 'rules'>,
  { listening, logLines, successor, client }: RequestParts,
) => `${successor.backends}
frontend ${name}
  option idle-close-on-response
${failureLogLines}${logLines || onlyFailuresLines}${listening}${successor.binds}  http-request set-var(txn.port) so_id,mod(${ipv6Id})
${ruleLines(successor.rules)}  # Such a host would count as the start of the path.
  http-request deny deny_status 400 if { req.hdr(host) -m sub / }
${ruleLines(retryRules)}  # Some applications send a body after HEAD, which the connection's next client would get.
  http-request set-header Connection close if METH_HEAD
${ruleLines([...client, ...(logLines ? [nameRule] : []), ...quick])}  # What a pod would take for another path must not get past the rules of that.
  http-request normalize-uri percent-decode-unreserved
  http-request normalize-uri percent-to-uppercase
  http-request normalize-uri path-strip-dot if { path -m sub /. }
  http-request normalize-uri path-strip-dotdot full if { path -m sub /. }
  ${nameRule}
  http-request set-var(txn.host) var(txn.port),concat(|,txn.name)
  http-request set-var(txn.path) path
  http-request set-var(txn.path) path,regsub(//+,/,g) if { path -m sub // }
${ruleLines(rules)}  http-request return status 404 content-type text/plain string "No Ingress or route matches this host and path.\\n" ${'if !{ var(txn.route) -m found } || { var(txn.route) -m str none }'}
  http-request ${httpsRedirect(308, 'tls')}
  use_backend %[var(txn.route)]
`;
