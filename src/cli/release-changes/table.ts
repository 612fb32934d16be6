/**
 * The changes of this release that can stop a working setup (docs/adr/0080-changed-defaults.md). Each applies to every cluster at
 * once. `upgrade check` names the objects that it affects, and asks for a confirmation.
 *
 * To add a change: its row here, its finder in a file of this directory, and its upgrade step in CHANGELOG.md. The next release
 * deletes all rows and their finders.
 */
import { unavailableApiServices } from './api-services.ts';
import { convertedWorkloads, mistypedComposeKeys, oldComposeProjects, unnamedComposeProjects } from './compose.ts';
import { closingGatewayRoutes, withCredentialsForAll } from './gateway-routes.ts';
import { lackingHostKeys } from './git-host-keys.ts';
import { writingToHostPaths } from './host-paths.ts';
import {
  withAffinity,
  withHostsTls,
  withMisshapenGuards,
  withMistypedFields,
  withMistypedGuards,
  withNginxDefaults,
  withRateLimits,
  withTraefikGuards,
  withWildcardOrigins,
} from './ingress-rules.ts';
import { blockedRoutes, policiesClosingNodes } from './network-policies.ts';
import { oversizedObjects } from './object-sizes.ts';
import { lackingInBackups } from './partial-backups.ts';
import type { Finder } from './survey.ts';
import { withUncheckedTags } from './unchecked-tags.ts';

export interface ReleaseChange {
  /** In kebab-case. */
  name: string;
  /** The new behavior. */
  change: string;
  /** What keeps the affected objects working. */
  fix: string;
  affected: Finder;
}

export const releaseChanges: readonly ReleaseChange[] = [
  {
    name: 'host-paths',
    change:
      'a pod with a writable hostPath stays on its node through a reboot, and leaves a lost node only when Kubernetes would move it',
    fix: 'for a failover in seconds, mount the path readOnly, or use a mirrored volume',
    affected: writingToHostPaths,
  },
  {
    name: 'partial-backups',
    change: 'a backup that lacks a PVC is not complete, so backup verify and backup create --volumes exit with 1',
    fix: 'set backup.allVolumes, or give a PVC that needs no backup the annotation kontiki.io/backup: "false"',
    affected: lackingInBackups,
  },
  {
    name: 'git-host-keys',
    change: 'a Git repository is synced over SSH only if its Secret has known_hosts',
    fix: "add the server's keys to that Secret, under the key known_hosts",
    affected: lackingHostKeys,
  },
  {
    name: 'namespace-deletion',
    change: 'as in Kubernetes, a deleted namespace waits while an extension API server is unavailable',
    fix: 'repair or delete these APIServices',
    affected: unavailableApiServices,
  },
  {
    name: 'unchecked-tags',
    change: 'with imagePullPolicy Always, the pods of a new revision or Job wait while their registry is unreachable',
    fix: 'make the registry reachable, set imagePullPolicy: IfNotPresent, or import the image on the nodes',
    affected: withUncheckedTags,
  },
  {
    name: 'egress-to-nodes',
    change: "egress NetworkPolicies also hold towards a pod's own node: its API server, hostNetwork pods and Ingress ports",
    fix: "where the pods need these, add an egress rule with an ipBlock for the nodes' addresses",
    affected: policiesClosingNodes,
  },
  {
    name: 'route-policies',
    change:
      "a route's auth requests, error pages, ExternalName and hand-written endpoints obey NetworkPolicies as its namespace's",
    fix: "let the server's policies admit that namespace, and let that namespace's egress policies allow the server",
    affected: blockedRoutes,
  },
  {
    name: 'object-sizes',
    change: 'an object with too many values, list items or containers can be changed, but not created again',
    fix: 'split these objects',
    affected: oversizedObjects,
  },
  {
    name: 'ingress-host-tls',
    change: 'an Ingress redirects to HTTPS, or requires client certificates, if another one does for its host',
    fix: 'to keep HTTP, annotate it nginx.ingress.kubernetes.io/ssl-redirect: "false"; move paths that need no client certificate to another host',
    affected: withHostsTls,
  },
  {
    name: 'ingress-nginx-defaults',
    change: 'as in ingress-nginx, the class nginx limits bodies to 1 MiB, and sends HSTS for a year, also for subdomains',
    fix: 'set nginx.ingress.kubernetes.io/proxy-body-size; if a subdomain lacks HTTPS, send your own Strict-Transport-Security, or use the class kontiki',
    affected: withNginxDefaults,
  },
  {
    name: 'ingress-affinity',
    change: 'sticky sessions move to another pod once, and cookies are Secure and HttpOnly as configured',
    fix: 'upgrade when users can sign in again; in an IngressRoute, set httpOnly: true',
    affected: withAffinity,
  },
  {
    name: 'ingress-rate-limits',
    change: "a rate limit counts all paths of its Ingress together, and Traefik's burst no longer raises the average",
    fix: 'raise the limits that clients now reach',
    affected: withRateLimits,
  },
  {
    name: 'ingress-cors-origins',
    change: 'an asterisk in a CORS origin matches one label in an annotation, and nothing in a Middleware',
    fix: 'list deeper origins, or use accessControlAllowOriginListRegex',
    affected: withWildcardOrigins,
  },
  {
    name: 'traefik-guards',
    change: 'as in Traefik, forwardAuth sees what earlier middlewares changed, and a guarded Prefix /admin also gets /admin.php',
    fix: 'put forwardAuth first; give paths such as /admin-help their own rule',
    affected: withTraefikGuards,
  },
  {
    name: 'traefik-field-types',
    change: 'a Traefik object with a mistyped field, such as permanent: "true", is still served, but cannot be created again',
    fix: 'correct the fields that kubectl apply warns of',
    affected: withMistypedFields,
  },
  {
    name: 'ingress-mistyped-rules',
    change: 'an access rule whose annotation has a mistyped name or prefix, or no prefix, closes its paths',
    fix: 'correct the annotation, which then applies, or remove it',
    affected: withMistypedGuards,
  },
  {
    name: 'access-lists',
    change: 'a Middleware or Kong plugin with a list in place of a mapping or string, or the reverse, closes its routes',
    fix: 'write its settings as a mapping, and its hosts, addresses and groups as lists of strings',
    affected: withMisshapenGuards,
  },
  {
    name: 'gateway-guards',
    change: "a Gateway route with an auth filter closes its namespace's paths on its hosts where it is not served",
    fix: "correct the route's parentRefs and rules, or the listener, as their statuses say",
    affected: closingGatewayRoutes,
  },
  {
    name: 'gateway-cors-credentials',
    change: 'a CORS filter with the origin * and allowCredentials lets every site send credentials',
    fix: 'list the origins',
    affected: withCredentialsForAll,
  },
  {
    name: 'compose-convert',
    change: 'compose convert keeps the values of variables in Secrets, so its new manifests can replace pods',
    fix: 'before you apply them, save files outside volumes, and delete the Jobs; compose up takes such a project over only with --isolate',
    affected: convertedWorkloads,
  },
  {
    name: 'compose-mistyped-keys',
    change: 'compose up refuses a mistyped key, also in a running project',
    fix: 'correct the keys that compose up warns of, or prefix them with x-',
    affected: mistypedComposeKeys,
  },
  {
    name: 'compose-old-projects',
    change:
      "a Compose project that began with convert, or with 1.0.0 or earlier, gets virtual IPs, its own network, and builds from Docker's files",
    fix: "set deploy.endpoint_mode: dnsrr where a program compares a client's address with a name; compose up asks for any other step",
    affected: oldComposeProjects,
  },
  {
    name: 'compose-project-names',
    change: 'a Compose project whose name has no ASCII letter or digit is refused, instead of being named "compose"',
    fix: 'write name: compose into its file, or pass -p compose',
    affected: unnamedComposeProjects,
  },
];
