/**
 * Finds code that parses message text. Facts travel as values: error codes and fields, reasons, findings
 * (src/machinery/diagnosis/findings.ts). Kontiki's messages are only for humans, and may change at any time.
 */

/** The files that parse other programs' messages, one for each: those programs have no error codes. */
export const messageParsers: Record<string, string> = {
  'src/why/diagnosis/symptoms.ts': "users' programs, crun and runc, and probe failures in the kubelet's wording",
  'src/agent/findings.ts': 'containerd and its CNI library',
  'src/network/firewall/read-host-chains.ts': 'the listings of nft and iptables',
  'src/network/cni/plugins.ts': 'the CNI plugin dhcp',
  'src/network/ingress/haproxy.ts': 'haproxy',
  'src/network/ingress/haproxy-changes.ts': 'haproxy',
  'src/network/pod/nftables/family.ts': 'the language of nftables: rules for IPv4 become those for IPv6',
  'src/network/pod/family-network.ts': 'the language of nftables',
  'src/network/pod/services/service-rules.ts': 'the language of nftables',
  'src/network/pod/services/stale-flows.ts': 'conntrack',
  'src/network/probe/trace.ts': 'the trace and the counters of nftables',
  'src/agent/pods/admission/linux/user-ranges.ts': "the kernel's list of mounts",
  'src/agent/pods/probes/linux/probe-checks.ts': 'OpenSSL',
  'src/agent/runtime/container-runtime.ts': 'crun and runc',
  'src/agent/runtime/criu.ts': 'the log of CRIU',
  'src/agent/runtime/monitors.ts': 'conmon, which passes on the logs of crun and runc',
  'src/agent/runtime/trial-container.ts': 'the C library, whose words mount, crun and runc repeat',
  'src/host/linux/executor/system-calls.ts': 'the C library',
  'src/storage/capture/write-tracker.ts': "the kernel's trace statistics",
  'src/storage/local/volume-files.ts': 'the kernel, whose words programs repeat',
  'src/agent/volumes/types/nfs.ts': 'mount',
  'src/cli/terminal/failure-text.ts': 'Node.js, for errors of the system',
  'src/controllers/csi/provisioner/claim-directories.ts': 'a storage driver',
  'src/controllers/acme/lego-job.ts': 'lego',
  'src/backup/targets/s3-errors.ts': 'MinIO, Garage and Backblaze B2',
  'src/lib/corruption.ts': 'LevelDB',
  'src/lib/net/system-trust.ts': 'OpenSSL',
  'src/machinery/bodies/yaml-text.ts': 'the YAML parser',
  'src/doctor/firewall.ts': 'the languages of nftables and iptables',
  'src/cluster/pki/certificate-requests.ts': "Kubernetes' names for what a certificate may be used for",
  'src/cluster/gitops/linux/git-failure.ts': 'git, ssh and curl',
  'src/cluster/gitops/helm/commands.ts': 'Helm',
  'src/cluster/gitops/tools.ts': 'kustomize',
  'src/cluster/gitops/linux/sandbox.ts': "Go's runtime",
};

const search = '(?:includes|startsWith|endsWith|match|matchAll|split|replace|replaceAll|search|indexOf|lastIndexOf)';
/** Two adjacent words. */
const words = '[a-z]{2,} [A-Za-z]{2,}';
const text = `(?:'[^'\\n]*${words}[^'\\n]*'|"[^"\\n]*${words}[^"\\n]*"|\`[^\`\\n]*${words}[^\`\\n]*\`)`;
const pattern = `/(?![/*])(?:[^/\\n\\\\]|\\\\.)*${words}(?:[^/\\n\\\\]|\\\\.)*/[a-z]*(?=[.,;)\\]\\s])`;
/** Identifiers that hold a message. */
const message = "(?:\\b[mM]essage|\\b(?:errorMessage|messageOf|textOf)\\([^()]*\\))(?:\\s*\\?\\?\\s*'')?\\)?";
/** A pattern without letters, such as one for line breaks, reads no words. */
const letters = "(?:'[^'\\n]*[A-Za-z]{3}|/[^/\\n]*[A-Za-z]{3}|`|[a-zA-Z])";

const readings = [
  new RegExp(`\\.${search}\\(\\s*${text}`, 'g'),
  new RegExp(`(?<![\\w)\\]] {0,2})(?<![/*])${pattern}`, 'g'),
  new RegExp(`${message}\\s*\\??\\.${search}\\(\\s*${letters}`, 'g'),
  // Line breaks are not words.
  new RegExp(`(?<!\\[\\\\r\\\\n\\]/)\\.(?:test|exec)\\((?:[^()\\n]|\\([^()\\n]*\\))*${message}`, 'g'),
  new RegExp(`${message}\\s*[!=]==\\s*(?:'[^']|"[^"]|\`)`, 'g'),
];

const withoutComments = (code: string) =>
  code.replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, '')).replace(/(^|\s)\/\/.*/g, '$1');

/** Searches for a message that the file defines as a constant. */
function constantsRead(code: string): RegExp[] {
  const constants = [...code.matchAll(new RegExp(`^const (\\w+) = (?:${text});`, 'gm'))];
  return constants.map(([, name]) => new RegExp(`\\.${search}\\(${name}\\b`, 'g'));
}

/** The 1-based lines that parse a message. */
export function linesParsingMessages(code: string): number[] {
  const bare = withoutComments(code);
  const found = [...readings, ...constantsRead(bare)].flatMap((reading) =>
    [...bare.matchAll(reading)].map(({ index }) => bare.slice(0, index).split('\n').length),
  );
  return [...new Set(found)].sort((a, b) => a - b);
}
