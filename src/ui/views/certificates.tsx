/** The certificates in a ConfigMap or a Secret, as the server has parsed them. */
import {
  type CertificateReport,
  certificatesPath,
  type DataObject,
  type Certificates as Report,
} from '../../machinery/objects/data-reports.ts';
import { withQuery } from '../client/pages.ts';
import { usePolled } from '../client/polling.ts';
import { dateText, Expiry } from '../parts/expiry.tsx';
import { Fact } from '../parts/facts.tsx';
import { Verbatim } from '../parts/verbatim.tsx';

/** `version` changes with the object and triggers a refetch. */
export function Certificates({ of, version }: { of: DataObject; version: string | undefined }) {
  const { result, failure } = usePolled<Report>(`${withQuery(certificatesPath, { ...of })}#${version}`);
  const { keys = [], unusable } = result ?? {};
  if (keys.length === 0 && !unusable && !failure) return null;
  return (
    <section aria-label="Certificates">
      <h2>Certificates</h2>
      {failure && <p role="alert">{failure}</p>}
      {unusable && <p role="alert">An Ingress cannot use this Secret: {unusable}.</p>}
      <div class="card-grid">
        {keys.flatMap(({ key, items, more }) =>
          items.map((certificate, index) => {
            const count = items.length + more;
            const title = count > 1 ? `${key}, ${index + 1} of ${count}` : key;
            return <Certificate key={title} title={title} certificate={certificate} />;
          }),
        )}
      </div>
      {keys
        .filter(({ more }) => more > 0)
        .map(({ key, more }) => (
          <p key={key} class="note">
            Not shown: {more} in {key}.
          </p>
        ))}
    </section>
  );
}

function Certificate({ title, certificate }: { title: string; certificate: CertificateReport }) {
  const now = Date.now();
  const isValid = certificate.state === 'read' && certificate.notBeforeMs <= now && now < certificate.notAfterMs;
  return (
    <section aria-label={title} class={isValid ? 'card' : 'card unhealthy'}>
      <h3>{title}</h3>
      {certificate.state === 'unreadable' ? (
        <p class="bad">This certificate is damaged or incomplete.</p>
      ) : (
        <dl class="facts">
          <Fact name="Names">{certificate.names.length > 0 && <Verbatim text={certificate.names.join(', ')} />}</Fact>
          <Fact name="Validity">
            {certificate.notBeforeMs > now && <span class="bad">Not valid before {dateText(certificate.notBeforeMs)}</span>}
            <Expiry atMs={certificate.notAfterMs} />
          </Fact>
          <Fact name="Subject">{certificate.subject && <Verbatim text={certificate.subject} />}</Fact>
          <Fact name="Issuer">{certificate.issuer && <Verbatim text={certificate.issuer} />}</Fact>
        </dl>
      )}
    </section>
  );
}
