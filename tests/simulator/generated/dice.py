"""Random choices that do not depend on each other."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from random import Random


class NoCandidateError(Exception):
    """There is nothing to choose from, so the step does not apply to the installation as it is now."""


@dataclass(frozen=True, slots=True)
class Dice:
    """Answers named questions. An answer depends only on the seed, the question and the candidates' texts.

    With one stream of random numbers, leaving out a step or adding a kind of step would change all later choices.
    Here each candidate draws its own lot (rendezvous hashing), so a reduced run still picks the same objects.
    """

    seed: str

    def about(self, topic: object) -> Dice:
        """Return independent dice, so that the same questions can be asked about something else."""
        return Dice(f"{self.seed}/{topic}")

    def chance(self, question: str, probability: float) -> bool:
        return self._lot(question) < probability

    def pick[T](self, question: str, candidates: Iterable[T]) -> T:
        """Return one of the candidates. Raises NoCandidateError if there is none."""
        return self.pick_weighted(question, dict.fromkeys(candidates, 1.0))

    def pick_weighted[T](self, question: str, weights: Mapping[T, float]) -> T:
        """Return a key, with a probability that is proportional to its weight. Raises NoCandidateError."""
        if not weights:
            raise NoCandidateError(question)
        return max(weights, key=lambda each: self._lot(f"{question}/{each}") ** (1 / weights[each]))

    def _lot(self, question: str) -> float:
        return Random(f"{self.seed}/{question}").random()
