package comparison_test

import (
	"hyperkv/bench/internal/comparison"
	"hyperkv/bench/internal/report"
)

func init() {
	comparison.Reports.ReadComparison = report.ReadComparison
	comparison.Reports.WriteComparison = report.WriteComparison
	comparison.Reports.WriteComparisonHTML = report.WriteComparisonHTML
	comparison.Reports.WriteJSON = report.WriteJSON
	comparison.Reports.WriteMarkdown = report.WriteMarkdown
	comparison.Reports.WriteProfile = report.WriteProfile
}
