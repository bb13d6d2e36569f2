"""The number of days until a storage is full."""

from cluster.storage import forecast

GIB = 1 << 30


def days_left(used_at, hours, available=100 * GIB):
    samples = []
    for minutes in range(0, hours * 60, 20):
        samples = forecast.with_sample(samples, minutes * 60.0, used_at(minutes // 60))
    assert len(samples) <= 7 * 24 + 1
    return forecast.days_until_full(available, forecast.growth_per_day(samples))


def test_steady_growth_is_extrapolated_from_the_last_week():
    assert days_left(lambda hour: max(hour - 200, 0) * GIB // 6, 400) == 25


def test_there_is_no_forecast_on_the_first_day():
    assert days_left(lambda hour: hour * GIB, 12) is None


def test_a_nightly_backup_or_one_large_copy_is_no_trend():
    assert days_left(lambda hour: 50 * GIB * (hour % 24 == 2), 168) is None
    assert days_left(lambda hour: 50 * GIB * (hour > 160), 168) is None


def test_a_forecast_begins_with_24_samples_and_reaches_a_year_ahead():
    assert [days_left(lambda hour: hour, hours, 240) for hours in (23, 24)] == [None, 10]
    assert [forecast.days_until_full(*each) for each in ((365, 1), (366, 1), (9, -1))] == [365, None, None]
