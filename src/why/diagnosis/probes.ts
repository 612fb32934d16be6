/** Why a probe fails. */
import { remedy } from '../../machinery/diagnosis/advice.ts';
import { findingOn, type ProbeKind } from '../../machinery/diagnosis/findings.ts';
import type { Probe } from '../../machinery/kinds/types.ts';
import { type Cause, cause } from '../explanation.ts';
import { closedPortCause } from './ports.ts';
import { programCause } from './programs.ts';
import { inspectFile, type Subject } from './subject.ts';
import { loopbacks, probeSymptom, symptomIn } from './symptoms.ts';

/** Bad Request and Misdirected Request. */
const rejectionStatuses = [400, 421];

const schemeRemedy = (scheme: string) => remedy('set-probe-scheme', `set the probe's scheme to ${scheme}`, { scheme });

export async function probeCause(subject: Subject, kind: ProbeKind): Promise<Cause | undefined> {
  const { container, events } = subject;
  const probe = container[`${kind}Probe`];
  const failure = events
    .map(findingOn)
    .find((one) => one?.type === 'probe-failed' && one.probe === kind && one.container === container.name);
  if (!probe || failure?.type !== 'probe-failed') return undefined;

  const name = `its ${kind} probe`;
  const symptom = probeSymptom(failure.answer);
  if (probe.exec && symptom?.type !== 'timeout') return commandCause(subject, probe, kind, failure.answer);

  const { port, host } = probe.httpGet ?? probe.tcpSocket ?? {};
  if (host === 'localhost' || host === '127.0.0.1') {
    if (subject.pod.spec?.hostNetwork) return undefined;
    return cause(
      'connects-to-localhost',
      `${name} has the host ${host}, which is the node, not the pod`,
      "remove the probe's host",
    );
  }
  const number = container.ports?.find((one) => one.name && one.name === port)?.containerPort ?? Number(port ?? probe.grpc?.port);
  if (port && Number.isNaN(number)) {
    return cause(
      'port-name-unknown',
      `${name} uses the port "${port}", which the container does not declare`,
      "use the port's number",
    );
  }

  const rejection = symptom?.type === 'status' && rejectionStatuses.includes(symptom.status) ? symptom.status : undefined;
  if (probe.httpGet && !host && (rejection || !symptom)) return rejectionCause(subject, probe.httpGet, name, number, rejection);

  switch (symptom?.type) {
    case 'status':
      return statusCause(name, probe.httpGet?.path ?? '/', symptom.status);
    case 'plain-http':
      return cause('probe-scheme', `${name} uses HTTPS, but the program responds in plain HTTP`, schemeRemedy('HTTP'));
    case 'timeout': {
      const why = `${name} gets no response within ${probe.timeoutSeconds ?? 1} s`;
      return cause('probe-timeout', why, 'raise its timeoutSeconds, or make the check faster');
    }
    case 'refused':
      return host ? undefined : refusalCause(subject, kind, number);
    default:
      return undefined;
  }
}

async function commandCause(subject: Subject, { exec }: Probe, kind: ProbeKind, output: string): Promise<Cause | undefined> {
  const symptom = symptomIn(output.trim());
  if (!symptom) return undefined;

  const isOwnServer = symptom.type === 'unreachable' && loopbacks.includes(symptom.host ?? '');
  if (isOwnServer && subject.end && subject.evidence.listeners?.length === 0) return earlyKillCause(subject, kind);

  const program = symptom.type === 'no-program' ? symptom.name : exec?.command?.[0];
  const found = await programCause(subject, await inspectFile(subject, { program }), symptom.type === 'bad-format');
  return found && { ...found, why: `its ${kind} probe cannot run: ${found.why}` };
}

/** The program does not accept the probe's request. Without a `status`, it has sent no HTTP response. */
async function rejectionCause(
  { pod, sources }: Subject,
  { scheme, httpHeaders = [] }: NonNullable<Probe['httpGet']>,
  name: string,
  port: number,
  status: number | undefined,
): Promise<Cause | undefined> {
  const expectsTls = scheme !== 'HTTPS' && (await sources.nodeEvidence.speaksTls(pod, port));
  if (expectsTls) {
    const why = `${name} uses plain HTTP, but the program expects HTTPS on port ${port}`;
    return cause('probe-scheme', why, schemeRemedy('HTTPS'));
  }
  if (!status || httpHeaders.some((header) => header.name.toLowerCase() === 'host')) return undefined;

  const why = `the program rejects ${name} with HTTP ${status}; the probe's Host header is the pod's IP address`;
  const fix = "set a Host that the program accepts in the probe's httpHeaders";
  return cause('probe-rejected', why, expectsTls === false ? fix : `${fix}, or its scheme to HTTPS if the program expects TLS`);
}

function statusCause(name: string, path: string, status: number): Cause | undefined {
  const why = `the program responds to ${name} for ${path} with HTTP ${status}`;
  if (status === 404 || status === 405)
    return cause('probe-path', why, remedy('set-probe-path', "set the probe's path to one that the program serves"));
  if (status === 401 || status === 403) return cause('probe-path', why, 'probe a path that is open to all, or set httpHeaders');
  return undefined;
}

function refusalCause(subject: Subject, kind: ProbeKind, port: number): Cause | undefined {
  const { evidence, end } = subject;
  if (!evidence.listeners) return undefined;
  const wanted = { server: 'the pod', port, protocol: 'TCP', setting: `the port of its ${kind} probe` };
  const found = closedPortCause(evidence.listeners, wanted);
  return found?.code === 'nothing-listens' && end ? earlyKillCause(subject, kind) : found;
}

function earlyKillCause({ container }: Subject, kind: ProbeKind): Cause {
  const why = `its ${kind} probe stopped container ${container.name} before it listened on any port`;
  const fix =
    kind === 'startup'
      ? "raise the probe's failureThreshold, if it starts slowly"
      : remedy('add-startup-probe', 'add a startupProbe that allows for its start');
  return cause('killed-before-listening', why, fix);
}
