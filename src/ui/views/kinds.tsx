import { useEffect } from 'preact/hooks';
import { kinds, nameOf, readKinds } from '../client/kinds.ts';
import { useTable } from '../client/live.ts';
import { linkTo } from '../router.ts';

/** All listable kinds, including custom ones. */
export function Kinds() {
  const { rows: definitions } = useTable('/apis/apiextensions.k8s.io/v1/customresourcedefinitions');
  useEffect(() => {
    // The previous list stays when no server responds.
    readKinds().catch(() => undefined);
  }, [definitions]);
  const listed = kinds.value.filter(({ verbs }) => verbs.includes('list'));
  const groups = Map.groupBy(listed, ({ group }) => group);
  return (
    <>
      <h1>All resources</h1>
      <div class="groups">
        {[...groups].map(([group, found]) => (
          <section key={group}>
            <h2>{group || 'core'}</h2>
            <ul>
              {found.map((kind) => (
                <li key={nameOf(kind)}>
                  <a href={linkTo([nameOf(kind)])}>{kind.kind}</a>
                </li>
              ))}
            </ul>
          </section>
        ))}
      </div>
    </>
  );
}
