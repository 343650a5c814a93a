/// The list price of a service that bills for each series.
#[derive(Debug, Clone, PartialEq)]
pub struct SeriesPrice {
    /// The number of series in each tier, and their monthly price in US dollars.
    pub tiers: &'static [(usize, f64)],
    /// The labels that the sink sends; `None` for all.
    pub labels: Option<Vec<String>>,
}

impl SeriesPrice {
    /// Returns the cost in US dollars.
    pub fn monthly_cost(&self, mut series: usize) -> f64 {
        let mut cost = 0.0;
        for &(size, price) in self.tiers {
            cost += series.min(size) as f64 * price;
            series = series.saturating_sub(size);
        }
        cost
    }
}
