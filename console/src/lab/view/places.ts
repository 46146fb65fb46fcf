// Computes the positions of members and messages, in pixels of the stage.

export interface Point {
  x: number;
  y: number;
}

export interface Stage {
  members: Map<number, Point>;
  centre: Point;
  /** Radius of a member. */
  size: number;
  /** Radius of the count in the center. */
  dial: number;
  /** Whether the text of members is next to them, or below them on a narrow stage. */
  beside: boolean;
}

/** The smallest radius of a count that fits its words. */
export const SMALL_DIAL = 43;
const ABOVE = 52;
const WIDEST = 640;

/** Places the members clockwise on the largest ellipse that fits the stage. */
export function arrange(ids: number[], width: number, height: number): Stage {
  const narrow = width < 560;
  const beside = !narrow;
  const small = narrow || ids.length > 5;
  const size = small ? 25 : 33;
  const [margin, below] = beside ? [165, 22] : [52, 50];
  const turn = (2 * Math.PI) / Math.max(ids.length, 1);
  // An even number of members leaves the top free, which makes space for the count in the center.
  const begin = -Math.PI / 2 - (ids.length % 2 === 0 ? turn / 2 : 0);
  const round = ids.map((_, place) => ({
    x: Math.cos(begin + place * turn),
    y: Math.sin(begin + place * turn),
  }));
  const xs = round.map((point) => point.x);
  const ys = round.map((point) => point.y);
  const wide = Math.min(width, WIDEST + 2 * margin);
  const box = {
    x: (width - wide) / 2 + margin,
    y: ABOVE + size,
    w: wide - 2 * margin,
    h: height - ABOVE - below - 2 * size,
  };
  const fit = (value: number, all: number[], from: number, length: number) => {
    const [low, high] = [Math.min(...all), Math.max(...all)];
    return high - low < 0.01 ? from + length / 2 : from + ((value - low) / (high - low)) * length;
  };
  const members = new Map(
    ids.map((id, place) => {
      const point = round[place]!;
      // One or two members stay at the top, with the count below them.
      const y = ids.length > 2 ? fit(point.y, ys, box.y, box.h) : box.y;
      return [id, { x: fit(point.x, xs, box.x, box.w), y }];
    }),
  );
  const all = [...members.values()];
  const mean = (pick: (point: Point) => number) =>
    all.reduce((sum, point) => sum + pick(point), 0) / all.length;
  const dial = small ? SMALL_DIAL : 50;
  const top = all[0]!;
  // A little above the center, since there is a line of text below the count, but without touching
  // the top member or its text.
  const clear = ids.length % 2 === 1 || ids.length === 2 ? top.y + size + dial + (beside ? 24 : 54) : 0;
  const centre = { x: mean((p) => p.x), y: Math.max(mean((p) => p.y) - 12, clear) };
  return { members, centre, size, dial, beside };
}

/** About the width of a short text on the stage. */
export function textWidth(text: string): number {
  return text.length * 6.6;
}

export interface Way {
  from: Point;
  bend: Point;
  to: Point;
}

/** The path of messages between two members, curved so that both directions are visible. */
export function way(from: Point, to: Point, size: number): Way {
  const [dx, dy] = [to.x - from.x, to.y - from.y];
  const length = Math.hypot(dx, dy) || 1;
  const [ux, uy] = [dx / length, dy / length];
  const off = Math.min(9, length / 12);
  const start = size + 9;
  return {
    from: { x: from.x + ux * start - uy * off, y: from.y + uy * start + ux * off },
    bend: { x: (from.x + to.x) / 2 - uy * off * 1.6, y: (from.y + to.y) / 2 + ux * off * 1.6 },
    to: { x: to.x - ux * start - uy * off, y: to.y - uy * start + ux * off },
  };
}

export function along({ from, bend, to }: Way, part: number): Point {
  const rest = 1 - part;
  const mix = (a: number, b: number, c: number) => rest * rest * a + 2 * rest * part * b + part * part * c;
  return { x: mix(from.x, bend.x, to.x), y: mix(from.y, bend.y, to.y) };
}

export function curve({ from, bend, to }: Way): string {
  return `M${from.x} ${from.y}Q${bend.x} ${bend.y} ${to.x} ${to.y}`;
}

/** The arrowhead at the end of a path. */
export function head(line: Way): string {
  const [tip, tail] = [line.to, along(line, 0.94)];
  const length = Math.hypot(tip.x - tail.x, tip.y - tail.y) || 1;
  const [ux, uy] = [(tip.x - tail.x) / length, (tip.y - tail.y) / length];
  const corner = (side: number) => `${tip.x - 9 * ux - side * 4 * uy} ${tip.y - 9 * uy + side * 4 * ux}`;
  return `M${tip.x} ${tip.y}L${corner(1)} ${corner(-1)}z`;
}

/** The arc of a circle between two angles. */
export function arc(centre: Point, radius: number, begin: number, end: number): string {
  const at = (angle: number) =>
    `${centre.x + radius * Math.cos(angle)} ${centre.y + radius * Math.sin(angle)}`;
  return `M${at(begin)}A${radius} ${radius} 0 ${end - begin > Math.PI ? 1 : 0} 1 ${at(end)}`;
}

/** The line through two points, extended by `reach` at both ends. */
export function straight([a, b]: [Point, Point], reach: number): string {
  const scale = reach / Math.hypot(b.x - a.x, b.y - a.y);
  const [dx, dy] = [(b.x - a.x) * scale, (b.y - a.y) * scale];
  return `M${a.x - dx} ${a.y - dy}L${b.x + dx} ${b.y + dy}`;
}

/** The members on that side of a drawn line which has fewer. */
export function smallerSide([a, b]: [Point, Point], members: Map<number, Point>): number[] {
  const left: number[] = [];
  const right: number[] = [];
  for (const [id, { x, y }] of members) {
    const turn = (b.x - a.x) * (y - a.y) - (b.y - a.y) * (x - a.x);
    (turn > 0 ? right : left).push(id);
  }
  return left.length <= right.length ? left : right;
}
