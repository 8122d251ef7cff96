"""plan.py SEED: prints thirty nights, each as UPDATE+UPDATE:NOISE. Every seed has each kind of noise."""

from __future__ import annotations

import random
import sys

UPDATES = ["libstore", "libworker", "libvendor", "kernel", "redis"]


def thirty_nights(seed: int) -> list[str]:
    draw = random.Random(seed)

    def some_updates() -> str:
        return "+".join(draw.sample(UPDATES, draw.choice([1, 1, 2])))

    bad = "libworker" if seed % 2 else "redis"
    # Noise that lasts until the morning is followed by a calm night, in which all machines must catch up.
    episodes = [
        [f"{some_updates()}:switched_off", ":calm"],
        ["redis+libworker:full_disk", ":calm"],
        [
            "libstore:forgotten_hold",
            "kernel:lost_sources",
            "libstore:crawling_source",
            "libstore+libworker:taken_out",
            f"{some_updates()}:calm",
        ],
        [f"{some_updates()}:stopped_redis", ":calm"],
        ["kernel:inhibitor", ":calm"],
        ["libvendor+libworker:dead_source", ":calm"],
        [f"bad_{bad}:calm", "libvendor:calm", f"{bad}:calm"],
        ["redis:returning_leader"],
        ["libstore:dead_leader", ":calm"],
        ["libstore:restarted_redis"],
        ["libworker:expiring_worker"],
        [f"{some_updates()}:late_return"],
        [f"{some_updates()}:locked_apt"],
        [f"{some_updates()}:late_peers"],
        ["redis+kernel:calm"],
        *[[":calm"]] * 2,
    ]
    draw.shuffle(episodes)
    episodes.insert(draw.randrange(5, 15), [":new_machine"])
    return [night for episode in episodes for night in episode]


print(*thirty_nights(int(sys.argv[1])))
