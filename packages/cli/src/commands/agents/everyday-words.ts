/** Words that any request to a programmer may have. They do not say what it is about, even where few memories have them. */
export const everydayWords = `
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
  decide real quick cause carry worth around place intend suggest introduce summarize track
`;
