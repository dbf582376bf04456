import { analyse } from '../text/analysis.js';

/**
 * Words that people say about everything. Two of them together, such as "hard work" or "great idea", are an idiom and no
 * topic. A change of this list is a new version of the algorithm.
 */
const words = `
  able above absolutely across act add afternoon agree agreed almost along already always amazing another answer
  anything appreciate around ask awesome background beautiful behind believe below beside best better between beyond
  big bit bring busy bye care catch chase chat check close come congrats congratulations day days definitely
  different done dream dreams effort end energy enjoy even evening everyone everything excited fantastic far favorite
  feel feeling find fit focus focused forward front full fun get getting give glad go goal goals going good got great
  group guy guys hand hands hang happen happened happy hard hear hello help hey hi hold holding hope hour hours hug
  idea ideas image impact important incredible inside inspiring interesting journey keep kind know later left let
  life like list long look looks lot love loved lovely luck make making man matter maybe mean means memories memory
  mind minute minutes miss moment month months morning motivated near nearby need never new nice night note nothing
  often okay one outside part parts pay pays people perfect perhaps person photo pic picture piece place places plan
  plans posing positive post proud push putting question quite rather reach ready real really remind right said say
  see self shaking share side sign signs sit sitting small someone something sometimes soon sorry sounds special
  spend spending stand standing start stay staying step steps still stuff super support sure sweet table take talk
  tell thank thanks thing things think thought three time today together totally tough toward towards tried try
  trying turn two usually vibe vibes visit wait want way week weeks wish within without woman wonderful word words
  work world worth wow yeah year years yes
`;

/** The terms of these words. */
export const smallTalk: ReadonlySet<string> = new Set(analyse(words).terms);
