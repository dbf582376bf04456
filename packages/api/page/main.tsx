/** The page of a node: its memories, and the cluster that it belongs to. */
import { QueryClientProvider } from '@tanstack/preact-query';
import { render } from 'preact';
import { useEffect } from 'preact/hooks';
import { done } from './actions.js';
import { addressOf, choice, followAddress, type Choice } from './address.js';
import { Cluster } from './cluster.js';
import { Button, LinkButton } from './common.js';
import { dialog } from './dialog.js';
import { KeyForm } from './key-form.js';
import { answers, isSilent, needsKey, usePulse } from './loading.js';
import { Memories } from './memories.js';
import { hasToken, storedKey, storeKey, takeKey } from './node.js';
import { takeToken } from './playground.js';

function Page() {
  const { view, space, q } = choice.value;
  const title = view === 'cluster' ? ['Cluster'] : [q, space];
  useEffect(() => void (document.title = [...title, 'Engram'].filter(Boolean).join(' · ')));
  return (
    <>
      <header>
        <h1>Engram</h1>
        <nav aria-label="Views">
          <ViewLink view="memories" label="Memories" />
          <ViewLink view="cluster" label="Cluster" />
        </nav>
        {storedKey() !== undefined && !needsKey.value && !hasToken() && (
          <LinkButton onClick={forgetKey}>Forget the key</LinkButton>
        )}
        {!hasToken() && <a href="/docs">API</a>}
      </header>
      <main>
        {needsKey.value ? <KeyForm /> : <View />}
        <Done />
        {dialog.value}
      </main>
    </>
  );
}

function ViewLink({ view, label }: { readonly view: Choice['view']; readonly label: string }) {
  return (
    <a href={addressOf({ ...choice.value, view })} aria-current={choice.value.view === view ? 'page' : undefined}>
      {label}
    </a>
  );
}

function View() {
  usePulse();
  return (
    <>
      {isSilent.value && (
        <p class="silent" role="alert">
          <b>The node does not respond.</b> It has stopped, hangs or cannot be reached. This page keeps trying.
        </p>
      )}
      {choice.value.view === 'cluster' ? <Cluster /> : <Memories />}
    </>
  );
}

/** Stays at the edge of the window, wherever the list is scrolled to. */
function Done() {
  return (
    <div role="status">
      {done.value && (
        <p class="done">
          {done.value.text}
          <Button aria-label="Close the message" onClick={() => (done.value = undefined)}>
            ×
          </Button>
        </p>
      )}
    </div>
  );
}

/** Nothing that the key has read or typed stays in the page. */
function forgetKey(): void {
  storeKey();
  location.reload();
}

const takeTokens = (): boolean => takeToken() || takeKey();

takeTokens();
followAddress();
// Whoever opens an address with a token where this page is open already changes only the part after `#`.
addEventListener('hashchange', () => (takeTokens() ? location.reload() : followAddress()));
render(
  <QueryClientProvider client={answers}>
    <Page />
  </QueryClientProvider>,
  document.body,
);
