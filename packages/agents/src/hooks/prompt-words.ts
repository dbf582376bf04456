/** The terms of a text, and how much each can say about its subject. */
import { textStart } from '@engram/kernel/internal/core';
import { analyse } from '@engram/memory/internal/core';

/** Words that any request to a programmer may have. They do not say what it is about, even where few memories have them. */
const everydayWords = `
  add create make write implement build change update edit modify fix remove delete drop move rename replace put set get
  use run start stop try check look see show find read open close keep leave let go come take give send call pass return
  need want like think know mean say tell ask seem work help handle happen continue finish include follow apply review
  explain ensure verify confirm test fail error issue problem bug wrong right correct good bad fine ok okay yes yeah sure
  please thanks great better new old latest last first next current existing same different other another more less many
  one two three all every each both any some still already again also just only really actually maybe probably instead
  now then here there never always often well even much way thing something anything nothing everything case part point
  time end back file code line function method name value data list type user message command output result step plan
  task comment project repo version default option example number state able possible simple long short small big 1 2 3
  once twice double failure behavior behaviour break broken ignore debug investigate wonder guess understand clear consider
  support allow avoid mention note missing extra further normal usual exact entirely whole multiple several couple few
  reason idea question answer approach solution detail scenario stuff bit lot early late soon today hmm oh sorry
  decide real quick cause carry worth around place intend suggest introduce summarize track goes added adding getting later pre non
`;

/** Words with many uses in any project. Each one says a little about the subject. */
const generalWords = `
  access action active actual address ago ahead app application argument array assume author automatic available base basic
  begin behind belong block body bottom branch bring broad build button capture catch choose class clean click client common
  compare complete condition contain content context control convert copy core count cover critical custom customer cut day
  define describe description design detect dev develop difference direct disable display either else empty enable enough
  enter entry event ever except execute exit expect explicit extend external extract fall false far fast feature feel fill
  filter final fire fit flag flow force form format forward free fresh front full future general generate git global group
  half hand hard head helper hide high hit hold hook hour however important improve info information initial input inside
  instance interface internal item json key kind large lead least left level limit link little live load local logic loop
  lose low main major manage manual mark match matter medium middle minor minute mode model module month near object offer
  operation order origin original outside overall page parameter parent parse path pattern per person pick please prefer
  prepare present pretty prevent previous print process produce proper provide public pull purpose push quite range rather
  raw reach ready receive recent record reduce refactor refer reference regular reject relate rely remain repeat reply report
  repository request require reset resolve response rest root row rule safe save screen script second section select sense
  separate server service session setup share side silent similar simplify since single size skip somebody someone sort source
  space special specific split src stack stage standard status stay store straight string struct structure summary suppose
  switch system table talk target team temp text though tool top total touch treat trigger true turn unless upper usage
  valid variable via view wait warning watch week whatever whether wire within without word wrap year yesterday yet zero
`;

/** The routine of working with a coding agent, which comes up in most conversations. */
const routineWords = `
  commit push branch merge rebase conflict diff worktree git github pr prs draft feedback ci lint log
  doc docs documentation readme md folder directory dir agent subagent prompt claude
`;

/** The index drops only English stop words. These are the commonest of German, Spanish, French, Portuguese and Italian. */
const foreignStopWords = `
  der die das den dem des ein eine einen einem einer und oder ist sind wird werden wurde nicht mit von für auf zu zum zur im
  bei aus nach als auch wie welche ich wir sie es sich bitte el la los las un una de del al en que por para con se su lo como
  cuando fue le les une du et est dans pour sur avec pas qui ce au um uma da em na não il di che della
`;

export type Terms = ReadonlySet<string>;
export type Kind = 'everyday' | 'routine' | 'general' | 'specific';

/** A pasted file or log says little about what is asked, and would take long to search for. */
export const charactersMax = 4_000;

export const termsOf = (text: string): readonly string[] => analyse(text).terms;
export const termsIn = (text: string): Terms => new Set(termsOf(textStart(text, charactersMax)));

/**
 * Finds these terms in many texts. A new process takes long to analyse each distinct word, so this reads only the words
 * that contain the beginning of a term. It misses irregular forms, such as "went".
 */
export function finderOf(terms: Terms): (text: string) => string[] {
  // A stem may end in another letter than its word.
  const beginnings = [...terms].flatMap(
    (term) => /^[a-z\d]+/.exec(term.slice(0, Math.max(2, Math.min(4, term.length - 1)))) ?? [],
  );
  const promising = new RegExp([...new Set(beginnings), '[^ -~]'].join('|'), 'i');
  return (text) => {
    const words = textStart(text, charactersMax)
      .split(/\s+/)
      .filter((word) => promising.test(word));
    return [...new Set(termsOf(words.join(' ')))].filter((term) => terms.has(term));
  };
}

export const everyday: Terms = new Set(termsOf(everydayWords));
const foreign: Terms = new Set(termsOf(foreignStopWords));
const routine: Terms = new Set(termsOf(routineWords));
const general: Terms = new Set(termsOf(generalWords));

export function kindOf(term: string): Kind {
  // A small number or a single letter is mostly that of an item in a list, and hiragana are mostly grammar.
  if (everyday.has(term) || foreign.has(term) || /^(?:\d\d?|[a-z]|[\u3041-\u309f]+)$/.test(term)) return 'everyday';
  return routine.has(term) ? 'routine' : general.has(term) ? 'general' : 'specific';
}

export const isSubject = (term: string): boolean => kindOf(term) !== 'everyday';

export const sum = <Item>(items: Iterable<Item>, numberOf: (item: Item) => number): number =>
  [...items].reduce((total, item) => total + numberOf(item), 0);

/** For each item, how many of the sets have it. */
export function holdersAmong<Item>(sets: readonly Iterable<Item>[]): ReadonlyMap<Item, number> {
  const counts = new Map<Item, number>();
  for (const set of sets) for (const item of set) counts.set(item, (counts.get(item) ?? 0) + 1);
  return counts;
}
