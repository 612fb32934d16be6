/** The fix for a pull whose kind of failure is known. Pure. */

import { parseReference } from '../../images/index.ts';
import { guidePath } from '../../lib/manual.ts';
import { commandLine } from '../../lib/text/command-line.ts';
import { nearest } from '../../lib/text/nearest.ts';
import { type Advice, commandRemedy, remedy } from '../../machinery/diagnosis/advice.ts';
import type { PullFailure } from '../../machinery/diagnosis/findings.ts';
import { importedDomain } from '../../machinery/pods/imported-images.ts';
import { listed } from '../../machinery/values/words.ts';

interface Namespace {
  namespace: string;
  /** Its pull secrets that the pod does not name. */
  unusedSecrets: readonly string[];
}

type PodSecrets = NonNullable<PullFailure['secrets']>;

type Step = Exclude<Advice, string>;

/** With an alternative or a condition before it, a fix is a question. */
const after = (words: string, { text, command }: Step): Step => ({ text: `${words} ${text}`, command });

const login = 'with your login in the variables REGISTRY_USER and REGISTRY_PASSWORD';

/** Further secrets are not suggested. */
const suggestionsMax = 3;

export function refusalFix(failure: PullFailure, where: Namespace): Advice | undefined {
  const { image, refusal, secrets = [] } = failure;
  if (!refusal) return undefined;

  const { domain } = parseReference(image);
  if (domain === importedDomain && ['not-found', 'failing', 'damaged'].includes(refusal))
    return `check whether kontiki image list -n ${where.namespace} shows this name and tag, with a replica. If not, import the image`;

  const guide = guidePath('private-registries.md');
  switch (refusal) {
    case 'denied':
      return deniedFix(failure, domain, where);
    case 'not-found': {
      const check = `check the image's name and tag, and whether it was pushed to ${domain}`;
      // Some registries hide private repositories.
      const missing = missingSecretFix(secrets, domain, where);
      return missing ? after(`${check}. If so,`, missing) : check;
    }
    case 'rate-limit': {
      const hasAccount = secrets.some(({ fit }) => fit === 'matching');
      const account = hasAccount
        ? { text: 'put an account with a higher limit into its pull secret' }
        : loginFix(secrets, domain, where);
      return after(`wait until the pull limit of ${domain} resets, use a registry mirror (${guide}), or`, account);
    }
    case 'failing':
      return `the registry ${domain} is failing: check its status and its log, and any proxy or firewall before it or its storage. The node retries the pull`;
    case 'damaged':
      return `a part of the image is damaged or missing: check the storage of ${domain}, and any mirror or proxy before it. A push skips the blobs that a registry has, so delete a damaged one before you push again`;
    case 'no-tls':
      return `check the port in the image's name. If ${domain} has no TLS, add it to agent.insecureRegistries on each node (${guide})`;
    case 'ca-untrusted': {
      const setting = `configs: {"${domain}": {tls: {ca_file: FILE}}}`;
      const text = `copy the registry's CA certificate to each node, and add ${setting} to /etc/kontiki/registries.yaml (${guide})`;
      return remedy('trust-registry', text, { setting });
    }
    case 'certificate-invalid':
      return `check the node's clock, and whether the certificate of ${domain} has expired or lacks that name`;
    case 'platform':
      return "build the image for its node's architecture too (docker build --platform), or run the pod on a node of the image's architecture (nodeSelector kubernetes.io/arch)";
    case 'image-invalid':
      return 'the fault is in the image itself: check how it was built, correct what the error names, and push it again';
  }
}

/** Registries respond alike for a wrong name and a wrong login. */
function deniedFix({ secrets = [], isCopyPrivate }: PullFailure, domain: string, where: Namespace): Step {
  const matching = secrets.find((secret) => secret.fit === 'matching');
  const fix = matching ? renewalFix(matching, domain, where.namespace) : loginFix(secrets, domain, where);
  // The node's copy shows that the name is right, and a missing secret is a mistake in any case.
  if (isCopyPrivate || (!matching && missingSecretFix(secrets, domain, where))) return fix;
  return after(
    "check the image's name, since a registry also denies access to a repository that does not exist. If it is right,",
    fix,
  );
}

function renewalFix({ name, server }: { name: string; server?: string }, domain: string, namespace: string): Step {
  const text = `renew the credentials for ${domain} in the pull secret ${name}, which have expired or lack access`;
  if (server === undefined) return { text };

  // Server-side apply keeps the Secret's labels, and copies the password into no annotation.
  const apply = '--dry-run=client -o yaml | kubectl apply --server-side --force-conflicts -f -';
  return commandRemedy('renew-pull-secret', `${text}, ${login}`, `${createCommand(name, server, namespace)} ${apply}`);
}

/** For a pod without credentials for the registry. Its other secrets may serve other images, so none is overwritten. */
function loginFix(secrets: PodSecrets, domain: string, where: Namespace): Step {
  const missing = missingSecretFix(secrets, domain, where);
  if (missing) return missing;

  const others = secrets.map(({ name }) => name).filter(Boolean);
  const lack = "the key .dockerconfigjson is missing, or has no credentials for the image's host, port and path";
  const reason = others.length > 0 ? ` (in ${listed(others)}, ${lack})` : '';
  const text = `add a new pull secret for ${domain} to imagePullSecrets${reason}, and replace the pod. Create it ${login}`;
  const create = { text, command: createCommand('NAME', domain, where.namespace) };
  if (where.unusedSecrets.length === 0) return create;

  const unused = listed(where.unusedSecrets.slice(0, suggestionsMax), 'or');
  return after(`check whether its imagePullSecrets should name the existing Secret ${unused}. Otherwise`, create);
}

function missingSecretFix(secrets: PodSecrets, domain: string, { namespace, unusedSecrets }: Namespace): Step | undefined {
  const missing = secrets.find(({ name, fit }) => name !== '' && fit === 'missing')?.name;
  if (!missing) return undefined;

  const create = commandRemedy(
    'create-pull-secret',
    `create its missing pull secret ${missing}, ${login}`,
    createCommand(missing, domain, namespace),
  );
  if (unusedSecrets.length === 0) return create;

  const meant = nearest(missing, unusedSecrets) ?? listed(unusedSecrets.slice(0, suggestionsMax), 'or');
  const check = `check whether ${missing} in imagePullSecrets should be the existing Secret ${meant}: then correct it, and replace the pod.`;
  return after(`${check} Otherwise`, create);
}

function createCommand(name: string, server: string, namespace: string): string {
  const create = commandLine(
    'kubectl',
    'create',
    'secret',
    'docker-registry',
    name,
    '-n',
    namespace,
    `--docker-server=${server}`,
  );
  return `${create} --docker-username="$REGISTRY_USER" --docker-password="$REGISTRY_PASSWORD"`;
}
